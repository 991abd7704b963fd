/**
 * Destroys an instance, also while the host of its secondary replica is dead. From feature level 5, the
 * cluster does that itself.
 */

import { JobFailed, runJob } from '../../cluster/jobs.ts';
import { type Context, mayAll } from '../../cluster/session.ts';
import type { Instance } from './attributes.ts';
import { removal } from './opcodes.ts';

export async function remove(context: Context, present: Instance): Promise<void> {
  try {
    await runJob(context, [removal(present)]);
  } catch (error) {
    // This failure comes only after the guest has been stopped, so ignoring it leaves nothing running.
    const lacks_replica = error instanceof JobFailed && /replicas .* are not removed yet/.test(error.message);
    if (!lacks_replica || !mayAll(context.session, 'cluster', 'modify')) throw error;
    await runJob(context, [{ ...removal(present), ignore_failures: true }]);
  }
}
