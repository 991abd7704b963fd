/** Makes the leader place each order when it is due. While ACME is disabled, no timer runs here. */

import { acme_key } from '../../../config/acme/acme-schemas.ts';
import type { Member } from '../../base/member-types.ts';
import { answerChallenges } from './http-challenge.ts';
import { placeOrder, recordFailure } from './order.ts';
import { isOrderDue } from './schedule.ts';

const look_every_ms = 1_000;

/** Returns what stops it. */
export function startAcme(member: Member): () => void {
  const { env, state, replica } = member;
  const stopped = new AbortController();
  /** Set from the start of a timer to the end of its look, so that looks never overlap. */
  let cancel: (() => void) | null = null;

  async function look(): Promise<void> {
    const acme = state.get('acme', acme_key);
    const { role, established } = replica.status();
    if (!acme || role !== 'leader' || !established) return;
    // This counts as a failure, so that leaders that keep dying do not exhaust the CA's rate limits.
    if (acme.ordering) await recordFailure(member, acme, 'the order was interrupted by a change of leader');
    else if (isOrderDue(acme, env.wall_s())) await placeOrder(member, acme, stopped.signal);
  }

  function wake(): void {
    if (stopped.signal.aborted || state.count('acme') === 0) return;
    cancel ??= env.after(look_every_ms, async () => {
      await look().catch((error: Error) =>
        env.log('info', 'cannot record the ACME order', { error: error.message }),
      );
      cancel = null;
      wake();
    });
  }

  const closePort = answerChallenges(member);
  const unwatch = member.onApplied(wake);
  wake();
  return () => {
    stopped.abort();
    unwatch();
    cancel?.();
    closePort();
  };
}
