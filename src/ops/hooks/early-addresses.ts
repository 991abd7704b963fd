/**
 * Addresses from a pool are drawn when an instance's entry is applied, which is too late for pre hooks. Where
 * there are any, the leader draws them with the plan, and keeps them from its other jobs. That is in its
 * memory only: what lets no two instances have one address is still the entry.
 */

import { jobKey } from '../../config/keys.ts';
import type { Nic } from '../../config/model.ts';
import { addressText, parseRange } from '../../config/networks/addresses.ts';
import { addressesOf, isWish, nextFree, withAddresses } from '../../config/networks/pool.ts';
import type { RunContext } from '../engine/op-context.ts';

type Key = `address ${string}`;
const keyOf = ({ network }: Nic, address: string): Key => `address ${network} ${address}`;

/** Without those of jobs that are over. */
function promisedIn({ state, promised }: RunContext): Map<string, number> {
  for (const [key, job] of promised)
    if (state.get('jobs', jobKey(job))?.status !== 'running') promised.delete(key);
  return promised;
}

/**
 * Keeps what these NICs have from being drawn early while the job runs. A new leader learns of it so, in the
 * replay.
 */
export function keepAddresses(ctx: RunContext, nics: readonly Nic[]): void {
  const promised = promisedIn(ctx);
  for (const nic of nics)
    for (const { first } of addressesOf(nic).flatMap((address) => parseRange(address) ?? []))
      promised.set(keyOf(nic, addressText(first)), ctx.job);
}

/**
 * All NICs of an instance, with addresses in the place of wishes if a hook may ask. For use inside `learn`.
 * A wish in a full network stays, for the entry to refuse.
 */
export function withEarlyAddresses(ctx: RunContext, instance: string, nics: readonly Nic[]): readonly Nic[] {
  const { state } = ctx;
  if (!nics.flatMap(addressesOf).some(isWish)) return nics;
  // Both operations or neither: an entry that draws for itself knows of no promise.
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
