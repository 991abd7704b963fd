/**
 * Allocates IP addresses from a pool early, so that pre hooks can see them. Normally they are allocated when
 * the instance's Raft log entry is applied, which is after the pre hooks.
 *
 * If pre hooks exist, the leader picks the addresses while it plans the op, and reserves them against its
 * other jobs. The reservation is only in its memory. The check when the entry is applied is still what
 * guarantees that no two instances share an address.
 */

import { jobKey } from '../../config/keys.ts';
import type { Nic } from '../../config/model.ts';
import { addressText, parseRange } from '../../config/networks/addresses.ts';
import { addressesOf, isWish, nextFree, withAddresses } from '../../config/networks/pool.ts';
import type { RunContext } from '../engine/op-context.ts';

type Key = `address ${string}`;
const keyOf = ({ network }: Nic, address: string): Key => `address ${network} ${address}`;

/** Returns the reservations, after it has dropped those of jobs that are no longer running. */
function promisedIn({ state, promised }: RunContext): Map<string, number> {
  for (const [key, job] of promised)
    if (state.get('jobs', jobKey(job))?.status !== 'running') promised.delete(key);
  return promised;
}

/**
 * Reserves the addresses of these NICs while the job runs, so that no other job picks them early. This also
 * rebuilds the reservations when a new leader replays the job.
 */
export function keepAddresses(ctx: RunContext, nics: readonly Nic[]): void {
  const promised = promisedIn(ctx);
  for (const nic of nics)
    for (const { first } of addressesOf(nic).flatMap((address) => parseRange(address) ?? []))
      promised.set(keyOf(nic, addressText(first)), ctx.job);
}

/**
 * Returns all NICs of an instance. If a pre hook may need their addresses, each request for a pool address is
 * replaced with a free address. A request in a full network is left unchanged, so that the state machine
 * refuses it. Call this only inside `ctx.learn`, which records the result for a leader that resumes the job.
 */
export function withEarlyAddresses(ctx: RunContext, instance: string, nics: readonly Nic[]): readonly Nic[] {
  const { state } = ctx;
  if (!nics.flatMap(addressesOf).some(isWish)) return nics;
  // A pre hook for either operation enables early allocation for both. An address that is allocated when an
  // entry is applied would ignore the leader's reservations.
  const asks = (hook: string) => hook === 'instance-add-pre' || hook === 'instance-modify-pre';
  if (!state.list('nodes').some(({ hooks }) => hooks?.some(asks))) return nics;
  keepAddresses(ctx, nics);
  const promised = promisedIn(ctx);
  const isTaken = (key: Key) =>
    promised.has(key) || state.find('instances', key).some(({ uuid }) => uuid !== instance);
  return nics.map((nic) => {
    const network = state.get('networks', nic.network ?? '');
    if (network === undefined || !addressesOf(nic).some(isWish)) return nic;
    const addresses = addressesOf(nic).map((asked) => {
      const free = isWish(asked) ? nextFree(network, (each) => isTaken(keyOf(nic, each)), asked) : null;
      if (free !== null) promised.set(keyOf(nic, free), ctx.job);
      return free ?? asked;
    });
    return withAddresses(nic, addresses);
  });
}
