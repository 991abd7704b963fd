/**
 * Tells the destination node of a live migration which blocks the guest has changed since its recent backups,
 * so that the next incremental backup can still use that information.
 */

import type { Instance } from '../../../config/model.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';

/** The wait for the target node is short, because the guest is paused during it. */
const max_wait_ms = 500;

/**
 * Call this after the guest has been sent to the target node. A failure is ignored: without the changes, the
 * next backup compares checksums.
 */
export async function sendChanges(
  world: ActionWorld,
  { uuid, name, hypervisor }: Instance,
  target: string,
  migration_key: string,
): Promise<void> {
  const changes = await hypervisorOf(world.drivers, hypervisor).capture?.carried?.ofSent(name, migration_key);
  if (!changes) return;
  const sent = world.ask(target, 'migration.changes', { instance: uuid, changes }).catch((error: Error) =>
    world.env.log('info', 'the target node did not take the dirty bitmaps', {
      instance: name,
      error: error.message,
    }),
  );
  const timeout = Promise.withResolvers<void>();
  const cancel = world.env.after(max_wait_ms, timeout.resolve);
  await Promise.race([sent, timeout.promise]);
  cancel();
}
