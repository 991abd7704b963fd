/**
 * Destroys an instance, even if the host of its secondary replica is dead. From feature level 5, the cluster
 * handles that case itself.
 */

import { hasReason } from '../../../src/errors/error-info.ts';
import { type Context, mayAll } from '../../cluster/session.ts';
import type { Instance } from './attributes.ts';
import { runIfPrimary } from './if-primary.ts';
import { removal } from './opcodes.ts';

export async function remove(context: Context, present: Instance): Promise<void> {
  try {
    await runIfPrimary(context, [removal(present)]);
  } catch (error) {
    // This failure comes only after the guest has been stopped, so ignoring it leaves nothing running.
    const lacks_replica = hasReason(error, 'replicas-not-removed');
    if (!lacks_replica || !mayAll(context.session, 'cluster', 'modify')) throw error;
    await runIfPrimary(context, [{ ...removal(present), ignore_failures: true }]);
  }
}
