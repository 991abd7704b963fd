/**
 * The migration of a guest with mirrored disks sends no disk data, because its writes are already on both
 * replicas. This file verifies that with the hypervisor, once the guest is paused and all of its state is
 * sent. Only then may the replicas be treated as identical (docs/internals/mirror.md, "Migration").
 */

import type { Instance } from '../../../config/model.ts';
import { mirrorJobs } from '../../../drivers/hypervisor/features.ts';
import type { HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import { sleep } from '../../../runtime/sleep.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { mirroredDisks } from './disks.ts';

/** A write that has waited this long for the secondary replica may be stalled, so no migration begins. */
const slow_ms = 500;
const proof_timeout_ms = 2_000;
const poll_ms = 20;

/**
 * Call it before a migration sends anything. Pausing the guest waits for its writes, so a stalled one would
 * block QEMU.
 * @throws if a write is stalled, or if writes are not being relayed to the secondary replica.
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
 * Waits until all writes of the paused guest have reached both replicas. Resolves to true if the replicas may
 * differ nevertheless, because the local one has returned an I/O error.
 * @throws if a mirror job has stopped or is missing, or if the writes do not arrive in time.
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
