/**
 * Makes the leader order a TLS certificate through ACME whenever one is due. While ACME is disabled, no timer
 * runs here.
 */

import { acme_key } from '../../../config/acme/acme-schemas.ts';
import { startTask } from '../../../runtime/task.ts';
import type { Member } from '../../base/member-types.ts';
import { answerChallenges } from './http-challenge.ts';
import { placeOrder, recordFailure } from './order.ts';
import { isOrderDue } from './schedule.ts';

const check_interval_ms = 1_000;

/** Starts the renewal loop, and returns a function that stops it. */
export function startAcme(member: Member): () => void {
  const { env, state, replica } = member;

  async function check(signal: AbortSignal): Promise<void> {
    const acme = state.get('acme', acme_key);
    const { role, established } = replica.status();
    if (!acme || role !== 'leader' || !established) return;
    // An order that is still open was begun by an earlier leader. It is recorded as a failure, with a delay
    // before the retry, so that leaders that keep dying do not exhaust the CA's rate limits.
    if (acme.ordering) await recordFailure(member, acme, 'the order was interrupted by a change of leader');
    else if (isOrderDue(acme, env.wall_s())) await placeOrder(member, acme, signal);
  }

  const closePort = answerChallenges(member);
  const task = startTask(env, 'acme', {
    every_ms: () => (state.count('acme') > 0 ? check_interval_ms : null),
    on_failure: ['info', 'cannot record the ACME order'],
    run: check,
  });
  const unwatch = member.onApplied(task.resume);
  return () => {
    task.stop();
    unwatch();
    closePort();
  };
}
