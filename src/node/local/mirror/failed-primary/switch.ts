/**
 * Switches a guest whose primary storage has failed to its secondary replicas. The switch is first recorded
 * in the Raft log, and then carried out on this host.
 */

import { featureOf, mirrorJobs } from '../../../../drivers/hypervisor/features.ts';
import type { GuestInfo, HypervisorDriver } from '../../../../drivers/hypervisor/types.ts';
import type { MirrorView } from '../decide.ts';
import { carryOut } from '../disk-actions.ts';
import type { DiskMemory } from '../disk-memory.ts';
import type { MirroredDisk } from '../disks.ts';
import type { MirrorLoopDeps } from '../loop-deps.ts';
import { gateStep, hasEverything, needsResend } from './decide.ts';
import { noteSwitch } from './lost-switch.ts';

export interface FailedGuest {
  readonly driver: HypervisorDriver;
  readonly guest: GuestInfo;
  readonly disks: readonly MirroredDisk[];
  memoryOf(disk: string): DiskMemory;
}

async function gatesOf({ drivers }: MirrorLoopDeps, { disks }: FailedGuest): Promise<MirrorView['gate'][]> {
  const primaries = (await drivers.mirror.status()).filter((status) => status.role === 'primary');
  return disks.map(({ disk }) => primaries.find((status) => status.disk === disk.uuid) ?? null);
}

function act(
  deps: MirrorLoopDeps,
  { driver, memoryOf }: FailedGuest,
  mirrored: MirroredDisk,
  step: NonNullable<ReturnType<typeof gateStep>>,
): Promise<void> {
  if (step === 'compare') return deps.drivers.mirror.compare(mirrored.disk.uuid, true);
  return carryOut(deps, step, { driver, mirrored, memory: memoryOf(mirrored.disk.uuid), has_failed: true });
}

async function connectGates(deps: MirrorLoopDeps, failed: FailedGuest, is_switched: boolean): Promise<void> {
  const gates = await gatesOf(deps, failed);
  const steps = failed.disks.map(async (mirrored, index) => {
    const { epoch } = mirrored.mirror;
    const { told, ask_at_ms } = failed.memoryOf(mirrored.disk.uuid);
    const step = gateStep(epoch, gates[index]!, told?.epoch === epoch && told.at !== null, is_switched);
    if (step !== null && (step !== 'ask' || deps.env.now_ms() >= ask_at_ms))
      await act(deps, failed, mirrored, step);
  });
  await Promise.all(steps);
}

export function proposeSwitch(
  deps: MirrorLoopDeps,
  { guest, disks }: FailedGuest,
  node: string,
): Promise<void> {
  return deps.propose({
    type: 'mirror-switched',
    time: deps.env.wall_s(),
    uuid: guest.uuid,
    if_epoch: guest.epoch,
    node,
    if_disks: disks.map(({ disk }) => disk.uuid),
    if_disk_epochs: disks.map(({ mirror }) => mirror.epoch),
    ...(guest.switched_to !== undefined && { observed: true }),
  });
}

/**
 * Returns whether the secondary replicas can take over.
 * @throws Error if their node does not respond.
 */
export async function checkSecondaries(
  deps: MirrorLoopDeps,
  failed: FailedGuest,
): Promise<'ready' | 'not-yet' | 'never'> {
  const { driver, guest, disks } = failed;
  if ((await gatesOf(deps, failed)).some(needsResend)) return 'never';
  // Contact the secondary first. The Raft log still lists a dead secondary as in sync if the guest has not
  // written anything since it died.
  await Promise.all(disks.map((mirrored) => act(deps, failed, mirrored, 'ask')));
  await connectGates(deps, failed, false);
  const jobs = await mirrorJobs(driver, guest.name);
  const gates = await gatesOf(deps, failed);
  const is_ready = disks.every(({ disk, mirror }, index) =>
    hasEverything({ ...mirror, gate: gates[index]!, job: jobs.find((job) => job.disk === disk.uuid) }),
  );
  return is_ready ? 'ready' : 'not-yet';
}

/**
 * Returns whether this host may resume the guest. The caller must not await anything between this check and
 * the call that resumes the guest.
 */
export function mayResume({ state, mayStart }: MirrorLoopDeps, { uuid, epoch }: GuestInfo): boolean {
  const instance = state.get('instances', uuid);
  return instance?.owner.epoch === epoch && instance.migration === undefined && mayStart() === null;
}

/**
 * Keeps a switched guest connected to its replicas on `node`. If the guest is still paused, its disks are
 * redirected to those replicas and it is resumed.
 */
export async function useSecondaries(deps: MirrorLoopDeps, failed: FailedGuest, node: string): Promise<void> {
  const { driver, guest } = failed;
  await connectGates(deps, failed, true);
  if (guest.paused_by_disks === undefined) return;
  const gates = await gatesOf(deps, failed);
  if (gates.some((gate) => gate?.mode !== 'relay' || gate.compares === false)) return;
  // The data directory may be on the failed disk too. The Raft log has the switch, so the guest continues
  // anyway.
  await noteSwitch(deps, failed.disks[0]!.instance, node).catch(({ message }: Error) =>
    deps.env.log('warn', 'cannot store a note of the switch', { instance: guest.name, error: message }),
  );
  const mirroring = featureOf(driver, 'mirror');
  await mirroring.switchTo(guest.name, node);
  if (mayResume(deps, guest)) await mirroring.retry(guest.name);
}
