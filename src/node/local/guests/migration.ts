/**
 * The node actions of a live migration (docs/internals/fencing.md). "The copy" is the guest process on the
 * target node. An `epoch` is a counter that rises when the instance changes its owner, and a `boot` counts
 * the boots of a node. The Raft log determines what each side may do:
 * - While the migration is recorded, the copy may wait and receive the guest's state, and neither side may
 *   resume the guest.
 * - Once the instance has been handed over to the target node, the guest resumes there.
 * - If the migration ends without a handover, the guest resumes on the source node.
 */

import { usesDiskGate } from '../../../config/disk-templates.ts';
import { pausesOnError } from '../../../config/disks/switched.ts';
import type { Instance, Migration } from '../../../config/model.ts';
import { featureOf, mirrorJobs } from '../../../drivers/hypervisor/features.ts';
import type { GuestInfo, HypervisorDriver, MigrationEndpoint } from '../../../drivers/hypervisor/types.ts';
import type { NicSpec } from '../../../drivers/network/types.ts';
import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { hasReason } from '../../../errors/error-info.ts';
import { RpcError } from '../../../mesh/mesh-types.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import { isRunningAs } from '../../../ops/opcodes/instance/retired-devices.ts';
import { exclusiveOn } from '../../../ops/planning/exclusive.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { unlessAborted } from '../../../runtime/unless-aborted.ts';
import { within } from '../../../runtime/within.ts';
import { hypervisorOf, storageOf } from '../../base/host/drivers.ts';
import { startRefused } from '../../base/steps/start-refused.ts';
import { type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { sendChanges } from '../backups/migrate-changes.ts';
import { deleteVolume } from '../disks/delete-volume.ts';
import { clientRecorder, hasClients } from '../disks/disk-clients.ts';
import { withOwnMedia, withoutOwnMedia } from '../images/media.ts';
import { withSeedContents } from '../images/seed-volume.ts';
import { mirroredDisks } from '../mirror/disks.ts';
import { checkReplicas, proveDrained } from '../mirror/drained.ts';
import { awaitSwitch } from '../mirror/failed-primary/await-switch.ts';
import { needCurrentReplicas } from '../mirror/generations/check.ts';
import { mirrorAfterMigration } from '../mirror/migration-handover.ts';
import { type MirrorSockets, prepareMirrors } from '../mirror/prepare.ts';
import { needWritableReplicas } from '../mirror/test-writes.ts';
import { sendConnections } from '../networks/migrate-connections.ts';
import { activateDisk, deactivateInstance, heldDisks } from './disk-activation.ts';
import { unlessFrozen } from './frozen-disks.ts';
import { diskSpecs, nicSpecs } from './guest-spec.ts';
import { checkOwner } from './instance.ts';

/**
 * How long the target waits for the guest's state. When the source reports that everything is sent, only the
 * last part can still be in transit.
 */
const arrive_timeout_ms = 30_000;
/**
 * How long to wait for the rest of the memory in a post-copy migration. It is short, because the source has
 * either sent everything or will send no more.
 */
const whole_timeout_ms = 5_000;
const rollback_timeout_ms = 5_000;
const stay_poll_ms = 100;
const endpoint_timeout_ms = 5_000;
const endpoint_poll_ms = 250;
/**
 * How long the source waits for a lease to resume its guest. A host that has no lease for this long has lost
 * the instance, or is about to lose it.
 */
const stay_timeout_ms = 90_000;

/** @throws Error unless the instance is being migrated to this node, in its current boot and at `epoch`. */
function migrationHere(world: ActionWorld, uuid: string, epoch: number): Migration {
  const { name, migration } = instanceOf(world, uuid);
  const here = migration?.node === world.node_uuid && migration.boot === world.boot;
  if (here && migration.epoch === epoch) return migration;
  throw new Error(
    `${name} is not being migrated to this node (epoch ${epoch}), or the node has rebooted since`,
  );
}

export const describeInstance: Actions['instance.describe'] = async (world, args) => {
  const driver = hypervisorOf(world.drivers, args.hypervisor);
  await awaitSwitch(world, driver, args.instance);
  const guest = withoutOwnMedia(await withSeedContents(world, await driver.describe(args.name)));
  if (guest.devices)
    throw new Error(`${args.name} cannot be migrated until it has stopped using its devices`);
  return driver.platformOf ? { guest, platform: await driver.platformOf(args.name) } : { guest };
};

/**
 * Returns the uuids of the new thin volumes. A volume that was already there may hold the data of an earlier
 * attempt.
 */
async function createVolumes(
  storage: StorageDriver,
  specs: readonly DiskSpec[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const blank: string[] = [];
  for (const spec of specs) {
    const may_be_blank = storage.isThin !== undefined && !(await storage.info(spec)).exists;
    signal.throwIfAborted();
    // A deletion of the volume waits for its creation, so the rollback need not.
    await unlessAborted(storage.create(spec), signal);
    if (may_be_blank && (await storage.isThin?.(spec))) blank.push(spec.uuid);
  }
  return blank;
}

export const receiveInstance: Actions['instance.receive'] = async (
  world,
  { guest, with_disks, port, postcopy = false, least_mib },
  { signal },
) => {
  const instance = instanceOf(world, guest.uuid);
  const { hypervisor, disk_template } = instance;
  migrationHere(world, guest.uuid, guest.epoch);
  await needCurrentReplicas(world, instance);
  const storage = storageOf(world.drivers, disk_template);
  const held = [...instance.disks, ...(instance.retired?.disks ?? []).map(({ uuid }) => uuid)];
  const blank_disks = with_disks
    ? await createVolumes(storage, diskSpecs(world.state, { ...instance, disks: held }), signal)
    : [];
  // A volume can have another path here than on the source.
  const paths = new Map<string, string>();
  for (const disk of heldDisks(world.state, instance))
    if (guest.disks.some(({ uuid }) => uuid === disk.spec.uuid))
      paths.set(disk.spec.uuid, await activateDisk(world, disk, 'migration'));
  await needWritableReplicas(world, mirroredDisks(world.state, instance), 'the guest stays where it is');
  const node = world.state.get('nodes', world.node_uuid);
  if (!node) throw new Error('this node is not in the configuration');
  const address = node.secondary_ip || node.primary_ip;
  // Drop the source host's mirror settings, which are of no use here. This host's mirror settings are known
  // only once it owns the instance.
  const disks = guest.disks.map(({ mirror, ...disk }) => ({
    ...disk,
    ...(mirror && { awaits_mirror: true as const }),
    path: paths.get(disk.uuid) ?? disk.path,
    ...(pausesOnError(world.state, instance, world.node_uuid) && { pauses_on_error: true as const }),
  }));
  const nics = nicsHere(world, instance, guest.nics);
  const { uid_pool = [] } = clusterOf(world.state);
  // Recompute the exclusive CPUs and memory, because this node's group may have different tags than the
  // source's group.
  const { exclusive: _cpus, exclusive_memory: _memory, ...shared } = guest;
  const bare = {
    ...shared,
    ...exclusiveOn(world.state, instance, world.node_uuid),
    disks,
    nics,
    ...(guest.uid_pool && { uid_pool }),
  };
  const copy = guest.media ? await withOwnMedia(world, instance, bare, 'migration') : bare;
  // Check the migration again, because copying an ISO can take minutes.
  if (guest.media) migrationHere(world, guest.uuid, guest.epoch);
  const driver = hypervisorOf(world.drivers, hypervisor);
  const refusal = await world.memory.launch(driver, copy, least_mib ?? guest.memory_mib, signal, (sized) => {
    const start = featureOf(driver, 'migration').receive(
      sized,
      with_disks,
      address,
      port,
      postcopy,
      blank_disks,
    );
    return unlessFrozen(world, guest.uuid, start, () => {
      throw new Error(`a disk of ${guest.name} has lost its connection to the source node`);
    });
  });
  // The clients of storage such as Ceph must be recorded before they write, so that they can be fenced later.
  // It is safe to record them this late, because the incoming guest stays paused until after this step.
  const opened = heldDisks(world.state, instance).filter(({ spec }) => paths.has(spec.uuid));
  if (hasClients(instance)) await clientRecorder(world, opened)?.();
  const result = refusal === null ? null : { no_postcopy: refusal };
  const found = least_mib === undefined ? undefined : await driver.balloon?.automatic?.inspect(guest.name);
  return found ? { ...result, memory_mib: found.most_mib - (found.setting?.withheld_mib ?? 0) } : result;
};

/**
 * Adapts the guest's NICs to this node. A NIC in a network may use a different link here than on the source
 * node.
 */
function nicsHere(world: ActionWorld, instance: Instance, nics: readonly NicSpec[]): readonly NicSpec[] {
  return nics.map((nic) => {
    // A NIC change that is pending until the next start must not take effect through the migration.
    const configured =
      instance.retired?.nics.find((each) => isRunningAs(each, nic)) ??
      instance.nics.find(({ uuid }) => uuid === nic.uuid);
    const [spec] = nicSpecs(world.state, { nics: configured ? [configured] : [] }, world.node_uuid);
    if (spec === undefined) return nic;
    // The group of this node may have other rate limits too.
    const { rates: _there, ...rest } = nic;
    const limited = { ...rest, ...(spec.rates && { rates: spec.rates }) };
    if (spec.network === undefined) return limited;
    return { ...limited, mode: spec.mode, link: spec.link, vlan: spec.vlan };
  });
}

/** Resolves to true if `work` is still waiting for storage when a rollback has to go on. */
async function isSlow({ env }: ActionWorld, work: Promise<unknown>): Promise<boolean> {
  const late = new Error('the storage does not answer');
  return await within(env.after, work, rollback_timeout_ms, () => late).then(
    () => false,
    (error: unknown) => error === late || Promise.reject(error),
  );
}

async function endCopy(driver: HypervisorDriver, name: string, copy: GuestInfo | undefined): Promise<true> {
  if (copy) await driver.stop(name, 0, false, undefined, copy.epoch);
  await driver.cleanup(name);
  return true;
}

export const unreceiveInstance: Actions['instance.unreceive'] = async (
  world,
  { instance, name, epoch, disks },
  { signal },
) => {
  const isOwner = (): boolean => world.state.get('instances', instance)?.owner.node === world.node_uuid;
  if (isOwner()) return null;
  let is_in_use = false;
  for (const driver of world.drivers.hypervisors.values()) {
    const guest = (await driver.list()).find((candidate) => candidate.name === name);
    is_in_use ||= guest?.uuid === instance && guest.epoch !== epoch;
    if (guest && (guest.uuid !== instance || guest.epoch !== epoch)) continue;
    const ending = endCopy(driver, name, guest).catch((error: unknown) => {
      if (!hasReason(error, 'killed-but-blocked')) throw error;
      return false;
    });
    // A copy that has started may have received much memory, which a failover to this node needs.
    const has_started = guest !== undefined && guest.state !== 'starting';
    const is_gone = await (has_started ? ending : unlessFrozen(world, instance, ending, () => false));
    // A blocked copy never runs, because its epoch is not used again. This host's fencing code (the lease
    // guard) removes it when the migration has ended, and the cleanup after the job removes its disks.
    if (!is_gone) return null;
  }
  if (!is_in_use) await deactivateInstance(world, instance);
  async function deleteDisks(): Promise<void> {
    for (const disk of disks)
      await deleteVolume(world, disk, 'abandoned-move', () => !signal.aborted && !is_late);
  }
  // The guest may be paused until the rollback is over. The cleanup after the job deletes what is left.
  let is_late = false;
  if (disks.length > 0) is_late = await isSlow(world, deleteDisks());
  signal.throwIfAborted();
  return null;
};

/**
 * Asks the target node for the endpoint of the migration. Retries briefly if the node is unreachable, because
 * its agent may be restarting. The incoming guest survives such a restart.
 */
async function askEndpoint(
  world: ActionWorld,
  node: string,
  instance: string,
  signal: AbortSignal,
): Promise<MigrationEndpoint> {
  for (let waited_ms = 0; ; waited_ms += endpoint_poll_ms) {
    try {
      return await world.ask(node, 'migration.door', { instance });
    } catch (error) {
      const away = error instanceof RpcError && error.code === 'unreachable';
      if (!away || signal.aborted || waited_ms >= endpoint_timeout_ms) throw error;
    }
    await sleep(world.env, endpoint_poll_ms);
  }
}

export const sendInstance: Actions['instance.send'] = async (
  world,
  { instance: uuid, epoch, limits },
  ctx,
) => {
  const instance = instanceOf(world, uuid);
  checkOwner(world, instance, epoch);
  const { migration } = instance;
  if (!migration) throw new Error(`${instance.name} is not being migrated`);
  const endpoint = await askEndpoint(world, migration.node, uuid, ctx.signal);
  checkOwner(world, instanceOf(world, uuid), epoch);
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  await checkReplicas(world, instance);
  const sent = await featureOf(driver, 'migration').send(
    instance.name,
    endpoint,
    limits,
    ({ what, sent_bytes, left_bytes }) =>
      ctx.progress({
        text: `${what} sent`,
        done: sent_bytes,
        total: sent_bytes + left_bytes,
        unit: 'bytes',
        eta_s: null,
      }),
    ctx.signal,
  );
  const [differs, problem] = await Promise.all([
    // These two calls both need the guest's QEMU monitor. The check that all writes have reached both
    // replicas is more important than sending the dirty bitmaps for backups, so it runs first.
    proveDrained(world, instance, driver).then(async (found) => {
      await sendChanges(world, instance, migration.node, endpoint.key);
      return found;
    }),
    // If the target does not answer, the migration continues. Should the incoming guest have failed, its new
    // owner restarts it.
    sent.postcopy
      ? null
      : world.ask(migration.node, 'migration.load-problem', { instance: uuid }).catch(() => null),
    sendConnections(world, instanceOf(world, uuid), migration.node),
  ]);
  // The result of this step changes the owner, so this is the last moment at which the guest can continue
  // here.
  if (problem !== null)
    throw new Error(`the target node could not load the state of ${instance.name}: ${problem}`);
  return differs ? { ...sent, differs } : sent;
};

/** Returns the instance if this node owns it, in its current boot and at `epoch`. Otherwise returns null. */
export function ours(world: ActionWorld, uuid: string, epoch: number): Instance | null {
  const instance = world.state.get('instances', uuid);
  const { node, boot, epoch: now } = instance?.owner ?? {};
  return instance && node === world.node_uuid && boot === world.boot && now === epoch ? instance : null;
}

export const stayInstance: Actions['instance.stay'] = async (
  world,
  { instance: uuid, epoch, abort_only },
) => {
  const instance = ours(world, uuid, epoch);
  // The instance was assigned to another node in the meantime. This host's fencing code (the lease guard)
  // ends whatever is left of its guest here.
  if (!instance) return null;
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  const lives = async () =>
    (await driver.list()).find((guest) => guest.uuid === uuid && guest.epoch === epoch);
  const guest = await lives();
  if (!guest) return null;
  const aborted = featureOf(driver, 'migration').abort(instance.name);
  // QEMU cannot end a migration while the guest's own disks hang, and their repair waits for this job. If
  // they answer again, halted-guests.ts resumes the guest.
  if (guest.storage_hang !== undefined && (await isSlow(world, aborted))) return null;
  const state = await aborted;
  if (state === 'running') return null;
  if (state === 'lost') {
    // The guest cannot continue, so it is stopped. It is then restarted from its disks, like any guest that
    // has ended but should be running.
    world.env.log('error', 'a guest cannot be resumed: the connection broke during post-copy migration', {
      guest: instance.name,
    });
    await driver.stop(instance.name, 0);
    await driver.cleanup(instance.name);
    await deactivateInstance(world, uuid);
    return null;
  }
  if (abort_only || (await driver.isPausedByAdministrator?.(instance.name))) return null;
  for (let waited_ms = 0; ; waited_ms += stay_poll_ms) {
    const now = ours(world, uuid, epoch);
    if (!now) return null;
    const reason = now.migration === undefined ? world.mayStart() : 'its migration has not finished';
    if (reason === null) break;
    if (waited_ms >= stay_timeout_ms) throw startRefused(world, `${instance.name} remains paused: ${reason}`);
    await sleep(world.env, stay_poll_ms);
  }
  if (await lives()) await driver.resume(instance.name);
  return null;
};

export const sendRest: Actions['instance.send-rest'] = async (world, { instance: uuid, epoch }, ctx) => {
  const instance = instanceOf(world, uuid);
  const { memory_from, owner, name, hypervisor } = instance;
  if (memory_from?.node !== world.node_uuid || memory_from.epoch !== epoch)
    throw new Error(`no post-copy migration of ${name} (epoch ${epoch}) from this node is in progress`);
  await featureOf(hypervisorOf(world.drivers, hypervisor), 'postcopy').sendRest(
    name,
    async () => Number(await world.ask(owner.node, 'migration.listen', { instance: uuid })),
    ({ sent_bytes, left_bytes }) =>
      ctx.progress({
        text: 'memory sent (post-copy)',
        done: sent_bytes,
        total: sent_bytes + left_bytes,
        unit: 'bytes',
        eta_s: null,
      }),
    ctx.signal,
  );
  return null;
};

export const isWholeInstance: Actions['instance.is-whole'] = async (world, { instance: uuid, epoch }) => {
  const instance = instanceOf(world, uuid);
  checkOwner(world, instance, epoch);
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  return { whole: await featureOf(driver, 'postcopy').isWhole(instance.name, whole_timeout_ms) };
};

/**
 * Prepares the disk mirrors for a guest that has arrived. The result is empty if the instance has no mirrored
 * disks, or if the guest already writes to both replicas.
 */
async function mirrorsForArrival(
  world: ActionWorld,
  { uuid, name, disk_template }: Instance,
  driver: HypervisorDriver,
  check: () => void,
): Promise<MirrorSockets> {
  if (!usesDiskGate(disk_template)) return new Map();
  const jobs = await mirrorJobs(driver, name);
  // The mirrors may exist already, if the agent crashed during this step and the step is being repeated.
  if (jobs.length > 0 && jobs.every(({ state }) => state !== 'none')) return new Map();
  // Both replicas are known to be identical only if the guest has never written on this node.
  const both = jobs.length === 0 ? await mirrorAfterMigration(world, uuid) : null;
  return both ?? (await prepareMirrors(world, uuid, check, jobs.length === 0));
}

export const arriveInstance: Actions['instance.arrive'] = async (world, { instance: uuid, epoch }) => {
  const instance = instanceOf(world, uuid);
  const check = () => {
    checkOwner(world, instanceOf(world, uuid), epoch);
    const refusal = world.mayStart();
    if (refusal) throw startRefused(world, `cannot resume ${instance.name} on this node now: ${refusal}`);
  };
  check();
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  const begun_ms = world.env.now_ms();
  const mirrors = await mirrorsForArrival(world, instance, driver, check);
  await featureOf(driver, 'migration').arrive(instance.name, arrive_timeout_ms, mirrors);
  const disks_ms = Math.round(world.env.now_ms() - begun_ms);
  // Check again, because the lease may have expired or the epoch may have changed during the wait.
  check();
  const warnings: string[] = [];
  await driver.resume(instance.name, (text) => warnings.push(text));
  return warnings.length === 0 ? { disks_ms } : { disks_ms, warnings };
};
