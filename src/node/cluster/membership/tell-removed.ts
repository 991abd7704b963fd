/**
 * Tells a member that it was taken out of the Raft group, so that its host forgets the cluster: nobody else
 * will, since the log does not reach it any more. Bounded, because a host that is gone for good must not hold
 * its removal up; such a host is told by its operator (`skein node leave --force`).
 */

import type { StateView } from '../../../config/api.ts';
import type { Env } from '../../../runtime/env.ts';
import { sleep } from '../../../runtime/sleep.ts';
import type { Mesh } from '../../base/typed-mesh.ts';

const call_timeout_ms = 1_500;
const tell_for_ms = 3_000;
/** A node that is not known to be down may be restarting its agent, which takes a while on a busy host. */
const tell_healthy_for_ms = 15_000;
/** A member that has yet to miss a dead leader does not believe its successor at once. */
const retry_ms = 200;

export interface TellRemovedDeps {
  readonly env: Pick<Env, 'now_ms' | 'after' | 'log'>;
  readonly mesh: Pick<Mesh, 'call'>;
  readonly state?: Pick<StateView, 'list'>;
}

/** Resolves when the member has heard it, or did not for a while. Never rejects. */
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
