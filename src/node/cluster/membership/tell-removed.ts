/**
 * Notifies a member that it was removed from the Raft group, so that its host leaves the cluster. It cannot
 * find out otherwise, because it no longer receives the Raft log. The attempts are limited in time, because a
 * host that is gone for good must not delay its removal. On a host that misses the notice, the operator runs
 * `skein node leave --force`.
 */

import type { StateView } from '../../../config/api.ts';
import type { Env } from '../../../runtime/env.ts';
import { sleep } from '../../../runtime/sleep.ts';
import type { Mesh } from '../../base/typed-mesh.ts';

const call_timeout_ms = 1_500;
const tell_for_ms = 3_000;
/**
 * A node that is not known to be down gets more time, because it may be restarting its agent, which is slow
 * on a busy host.
 */
const tell_healthy_for_ms = 15_000;
/**
 * Retries are needed because a member that has not yet noticed the old leader's failure rejects a notice from
 * the new leader.
 */
const retry_ms = 200;

export interface TellRemovedDeps {
  readonly env: Pick<Env, 'now_ms' | 'after' | 'log'>;
  readonly mesh: Pick<Mesh, 'call'>;
  readonly state?: Pick<StateView, 'list'>;
}

/** Resolves when the member has received the notice, or when the attempts have timed out. Never rejects. */
export async function tellRemoved({ env, mesh, state }: TellRemovedDeps, member: number): Promise<void> {
  const node = state?.list('nodes').find((each) => each.member === member);
  const is_healthy = node?.health === 'member' && !node.offline;
  const deadline_ms = env.now_ms() + (is_healthy ? tell_healthy_for_ms : tell_for_ms);
  for (;;) {
    try {
      await mesh.call(member, 'member.removed', {}, { timeout_ms: call_timeout_ms });
      return;
    } catch (error) {
      if (env.now_ms() >= deadline_ms) {
        env.log('warn', 'cannot notify a member of its removal', { member, error: (error as Error).message });
        return;
      }
    }
    await sleep(env, retry_ms);
  }
}
