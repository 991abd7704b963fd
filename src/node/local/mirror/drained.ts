/**
 * A guest with mirrored disks that goes to another host takes no copy of them along: what it wrote is on both already.
 * That is looked at here, by what the hypervisor says once the guest stands still and all of it is sent; only then may the
 * two copies be taken for the same (docs/internals/mirror.md, "Migration").
 */

import type { Instance } from '../../../config/model.ts';
import { mirrorJobs } from '../../../drivers/hypervisor/features.ts';
import type { HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import { sleep } from '../../../runtime/sleep.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { mirroredDisks } from './disks.ts';

/** What waits longer for its replica may go on waiting. */
const slow_ms = 500;
const proof_timeout_ms = 2_000;
const poll_ms = 20;

/**
 * Before anything is sent: what stops the guest waits for its writes, and all of QEMU with it.
 * @throws when a write waits for its replica, or goes without
 */
export async function checkReplicas(world: ActionWorld, instance: Instance): Promise<void> {
  const disks = mirroredDisks(world.state, instance);
  const statuses = disks.length === 0 ? [] : await world.drivers.mirror.status();
  for (const { disk } of disks) {
    const gate = statuses.find((one) => one.role === 'primary' && one.disk === disk.uuid);
    if (gate?.role === 'primary' && gate.mode === 'relay' && gate.waiting_ms < slow_ms) continue;
    throw new Error(`the secondary replica of ${disk.iv_name} of ${instance.name} does not respond`);
  }
}

/**
 * Answers whether the copies may differ all the same, since the own one has answered an error.
 * @throws unless all that the guest, which stands still, ever wrote is on both copies
 */
export async function proveDrained(
  world: ActionWorld,
  instance: Instance,
  driver: Pick<HypervisorDriver, 'mirror'>,
): Promise<boolean> {
  const written = mirroredDisks(world.state, instance).filter(({ disk }) => disk.mode === 'rw');
  if (written.length === 0) return false;
  for (let waited_ms = 0; ; waited_ms += poll_ms) {
    const jobs = await mirrorJobs(driver, instance.name);
    const even = jobs.filter(({ state }) => state === 'in-sync').length;
    if (even === written.length) return jobs.some(({ own_failed }) => own_failed === true);
    if (waited_ms >= proof_timeout_ms || jobs.some(({ state }) => state === 'stopped' || state === 'none'))
      throw new Error(`some writes of ${instance.name} have not reached its secondary replicas`);
    await sleep(world.env, poll_ms);
  }
}
