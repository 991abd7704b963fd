/**
 * Node actions that start, stop and reset guests, and run the scripts of OS definitions. A start does not
 * trust the request, but checks this node's own copy of the configuration. The instance's owner record must
 * name this node, its current `boot` (a counter of the node's boots), and the `epoch` of the call (a counter
 * that rises when the instance changes its owner). The node must also have a valid lease from the leader
 * (docs/internals/fencing.md).
 */

import { join } from 'node:path';
import { hasDevices } from '../../../config/devices/pools.ts';
import { isLocal, usesDiskGate } from '../../../config/disk-templates.ts';
import { halfWritten } from '../../../config/disks/overwrite.ts';
import { waitForSite } from '../../../config/ha/cold-start.ts';
import { limits } from '../../../config/limits.ts';
import type { Instance, Params } from '../../../config/model.ts';
import { withheldGateways } from '../../../config/networks/way-out.ts';
import { fillBeParams, fillOsParams, fillPrivateOsParams } from '../../../config/params.ts';
import { inactiveReason } from '../../../config/sites/standby.ts';
import type {
  DisksOpened,
  GuestDisk,
  GuestInfo,
  GuestSpec,
  Helper,
  HypervisorDriver,
} from '../../../drivers/hypervisor/types.ts';
import type { OsRun } from '../../../drivers/os/types.ts';
import type { DiskSpec } from '../../../drivers/storage/types.ts';
import { disksOf, secondariesOf } from '../../../ops/hooks/hook-environment.ts';
import { leastMemory } from '../../../ops/planning/ballooning.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import type { NodeVerbs } from '../../../ops/verbs/node-verbs.ts';
import { missingDiskRemedy } from '../../../text/missing-disk.ts';
import { isSecretName } from '../../../text/redact.ts';
import { hypervisorOf, storageOf } from '../../base/host/drivers.ts';
import { startRefused } from '../../base/steps/start-refused.ts';
import { type ActionContext, type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { clientRecorder, evictClients, hasClients, placedDisks } from '../disks/disk-clients.ts';
import { ownerFence } from '../disks/provider-disks.ts';
import { hasMedia, withMedia } from '../images/media.ts';
import { recordCleanStop } from '../mirror/clean-stop.ts';
import { type FreshEpochs, noteFailedStart, restoreSecondaries } from '../mirror/failed-start.ts';
import { needCurrentReplicas } from '../mirror/generations/check.ts';
import { needNoOrphan } from '../mirror/guest-here.ts';
import { stopForFailover } from '../mirror/hung-primary.ts';
import { endPoweredOff } from '../mirror/power-offs.ts';
import { type MirrorSockets, prepareMirrors } from '../mirror/prepare.ts';
import { beginProof, type UnwrittenProof, watchStart } from '../mirror/unwritten-start.ts';
import { fenceProgram } from '../steps/fence-program.ts';
import { activateDisk, deactivateDisks, deactivateInstance, heldDisks } from './disk-activation.ts';
import { prepareVariableStore } from './firmware.ts';
import { diskSpecs, guestSpec, withGroupCpus } from './guest-spec.ts';

/** The maximum run time of a script of an OS definition. */
const os_create_timeout_ms = 60 * 60 * 1000;
/** The maximum run time of the `export` and `import` scripts, which process a whole disk. */
export const dump_timeout_ms = 86_400_000;

/** Activates the instance's disks on this host, and resolves to their paths. */
export async function diskPaths(world: ActionWorld, instance: Instance): Promise<readonly string[]> {
  await needNoOrphan(world, instance);
  await needCurrentReplicas(world, instance);
  const paths: string[] = [];
  for (const spec of diskSpecs(world.state, instance)) {
    const storage = storageOf(world.drivers, instance.disk_template);
    const info = await storage.info(spec);
    if (!info.exists)
      throw new Error(
        `disk ${spec.index} of ${instance.name} is missing: ${info.path}; ${missingDiskRemedy(instance.name)}`,
      );
    paths.push(await activateDisk(world, { template: instance.disk_template, spec }));
    // Complete a resize that this host has missed while it was down, or that was interrupted.
    if (info.size < spec.size || info.unfinished) await storage.grow(spec, ownerFence(world, instance));
  }
  return paths;
}

/** @throws Error unless the instance is owned by this node, in its current boot and at `epoch`. */
export function checkOwner(world: ActionWorld, instance: Instance, epoch: number): void {
  const { owner } = instance;
  if (owner.node !== world.node_uuid)
    throw new Error(`${instance.name} belongs to node ${owner.node}, not to this one`);
  if (owner.boot !== world.boot) {
    throw new Error(
      `${instance.name} was assigned to this node before it rebooted (boot ${owner.boot}; the current boot is ${world.boot})`,
    );
  }
  if (owner.epoch !== epoch)
    throw new Error(
      `${instance.name} was moved or restarted in the meantime (it is in epoch ${owner.epoch}; the call was for epoch ${epoch})`,
    );
}

function mayStart(world: ActionWorld, instance: Instance): void {
  const obstacle = inactiveReason(world.state, instance) ?? halfWritten(instance);
  if (obstacle !== null) throw new Error(obstacle);
  const refusal = world.mayStart() ?? waitForSite(world.state, instance);
  if (refusal) throw startRefused(world, `cannot start ${instance.name} on this node now: ${refusal}`);
}

/**
 * Prepares the disk mirrors for a start. Returns null if the guest is already running here, so that its disks
 * are in use.
 */
async function mirrorsForStart(
  world: ActionWorld,
  instance: Instance,
  driver: HypervisorDriver,
  check: () => void,
  fresh: FreshEpochs,
): Promise<MirrorSockets | null> {
  if (!usesDiskGate(instance.disk_template)) return new Map();
  const { uuid } = instance;
  // A guest that has powered off may still have a process. That process is ended first.
  const here = (await driver.list()).find((guest) => guest.uuid === uuid);
  if (here?.state === 'killed')
    throw new Error(
      `the killed process of ${instance.name} still waits for the storage of this node; use skein instance failover ${instance.name}`,
    );
  if (here?.state === 'shutdown') await endPoweredOff(world, driver, here);
  else if (here !== undefined) return null;
  return await prepareMirrors(world, uuid, check, false, () => true, fresh);
}

export const startInstance: Actions['instance.start'] = (world, args, { signal }) =>
  bootInstance(world, args, undefined, false, signal);

/**
 * Resumes a paused guest during a capture that belongs to the same job step. It does not wait for captures to
 * end, because the start that paused the guest has already waited for earlier ones.
 */
export const resumeInCapture: Actions['instance.start'] = (world, args, ctx) =>
  startInstance({ ...world, captures: { ...world.captures, awaitEnd: async () => undefined } }, args, ctx);

/**
 * Starts the instance's guest on this node.
 * @param helper A helper image that is booted instead of the instance's own system. The helper gets no NICs
 * unless `with_nics` is true.
 * @param signal Aborts when the job step is over. The guest must not start after that, because a later stop
 * that found no guest may be taken as proof that the instance can safely start on another node.
 */
export async function bootInstance(
  world: ActionWorld,
  args: NodeVerbs['instance.start']['args'],
  helper?: Helper,
  with_nics = false,
  signal?: AbortSignal,
): Promise<null> {
  const instance = instanceOf(world, args.instance);
  checkOwner(world, instance, args.epoch);
  mayStart(world, instance);
  const check = () => {
    if (signal?.aborted) throw new Error(`the start of ${instance.name} was canceled`);
    checkOwner(world, instanceOf(world, args.instance), args.epoch);
    mayStart(world, instance);
  };
  const boot: Boot = { instance, helper, with_nics, signal, check, fresh: new Map(), may_write: false };
  world.failed_starts?.delete(instance.uuid);
  try {
    await launch(world, args, boot);
  } catch (error) {
    const isUntouched = boot.may_write ? boot.proof : async () => true;
    if (isUntouched && signal !== undefined && usesDiskGate(instance.disk_template))
      await world.controlGuest(instance.uuid, () =>
        restoreSecondaries(world, instance.uuid, boot.fresh, check, isUntouched),
      );
    // A start that can still prove the secondary replicas complete needs no resync.
    if (!boot.proof && usesDiskGate(instance.disk_template)) await noteFailedStart(world, instance, signal);
    throw error;
  } finally {
    if (boot.proof) watchStart(world, instance, boot.proof);
  }
  return null;
}

/** The state of one call of {@link bootInstance}. */
interface Boot {
  readonly instance: Instance;
  readonly helper: Helper | undefined;
  readonly with_nics: boolean;
  readonly signal: AbortSignal | undefined;
  /** Throws if the guest may no longer start. */
  check(): void;
  readonly fresh: FreshEpochs;
  /** True once the start has progressed so far that the hypervisor may have written to the disks. */
  may_write: boolean;
  /** Set if this start has given up secondary replicas that had every write. */
  proof?: UnwrittenProof;
}

async function launch(
  world: ActionWorld,
  args: NodeVerbs['instance.start']['args'],
  boot: Boot,
): Promise<void> {
  const { instance, helper, with_nics, signal, check } = boot;
  await world.captures.awaitEnd(instance);
  await world.devices.checkAgain(helper ? { ...instance, devices: [] } : instance);
  if (hasClients(instance)) await evictClients(world, instance, signal);
  const paths = await diskPaths(world, instance);
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  await prepareVariableStore(world, instance, args.hvparams, check, signal);
  const mirrors = await world.controlGuest(instance.uuid, () =>
    mirrorsForStart(world, instance, driver, check, boot.fresh),
  );
  if (boot.fresh.size > 0) boot.proof = await beginProof(world, instance, boot.fresh);
  const now = instanceOf(world, args.instance);
  const beparams = { ...now.beparams, ...args.beparams };
  const own = guestSpec(world.state, { ...now, beparams }, args.hvparams, paths, mirrors ?? new Map());
  const bare = withGroupCpus(world.state, world.node_uuid, own);
  const spec = helper === undefined && hasMedia(now) ? await withMedia(world, now, bare, signal) : bare;
  // Check again, because the configuration may have changed while the disks were being prepared.
  check();
  const recordClient = clientRecorder(world, placedDisks(world, instance), check);
  const noteOpened: DisksOpened = async () => {
    boot.may_write = true;
    await recordClient?.();
  };
  boot.may_write ||= mirrors === null;
  const opened = mirrors?.size ? noteOpened : recordClient;
  const wanted = helper ? { ...spec, helper, nics: with_nics ? spec.nics : [] } : spec;
  const least_mib = leastMemory(world.state, { ...now, beparams }, world.node_uuid);
  function startGuest(guest: GuestSpec, exists = false): Promise<void> {
    // Check again, because the lease may have expired or the epoch may have changed during the wait for
    // memory or devices.
    check();
    // `here` tells the driver to use only the guest that is already running. If that guest has ended in the
    // meantime, a new one would run without writing to its secondary replicas, although the Raft log records
    // them as in sync.
    const start = () =>
      driver.start(guest, {
        paused: args.paused,
        ...(args.trial && { trial: true }),
        here: exists || mirrors === null,
        ...(opened && { opened }),
      });
    return world.starting?.(instance.uuid, start) ?? start();
  }
  await world.memory.launch(driver, wanted, least_mib, signal, (guest) =>
    helper === undefined && hasDevices(now)
      ? world.devices.lend(now, (devices) =>
          startGuest({ ...guest, ...(devices && { devices }) }, devices === null),
        )
      : startGuest(guest),
  );
  world.machines?.noteChange(instance.uuid);
  if (mirrors?.size) await world.generations.advance(instance.uuid, true);
}

export const stopInstance = (
  world: ActionWorld,
  args: NodeVerbs['instance.stop']['args'],
): Promise<NodeVerbs['instance.stop']['result']> =>
  world.controlGuest(args.instance, () => stopGuest(world, args));

const stopGuest = async (
  world: ActionWorld,
  args: NodeVerbs['instance.stop']['args'],
): Promise<NodeVerbs['instance.stop']['result']> => {
  const driver = hypervisorOf(world.drivers, args.hypervisor);
  const guest = (await driver.list()).find((candidate) => candidate.name === args.name);
  if (guest && guest.uuid !== args.instance) return { was_running: false };
  const stop = (): ReturnType<typeof stopFound> => stopFound(world, driver, guest, args);
  return await (guest && args.failover ? stopForFailover(world, driver, guest, args.failover, stop) : stop());
};

const stopFound = async (
  world: ActionWorld,
  driver: HypervisorDriver,
  guest: GuestInfo | undefined,
  args: NodeVerbs['instance.stop']['args'],
): Promise<NodeVerbs['instance.stop']['result']> => {
  if (guest) world.stopping(args.instance);
  // Call the driver even if there is no guest. The host's supervisor process (the keeper) may have ended the
  // guest while the agent was down, and the guest's tap devices and sockets are then still there.
  const timeout_ms = guest ? args.timeout_ms : 0;
  // Pause the guest before it is ended, even in a forced stop, so that its writes reach both replicas and
  // they stay in sync. Otherwise a resync would be needed, during which the instance cannot fail over.
  const pause_first =
    timeout_ms > 0 || ((guest?.state === 'running' || guest?.state === 'shutdown') && args.cleanup !== true);
  const replicas = await world.generations.aroundStop(args.instance, () =>
    driver.stop(args.name, timeout_ms, pause_first, args.stop_token),
  );
  if (guest) await recordCleanStop(world, guest, replicas);
  await deactivateInstance(world, args.instance);
  const was_running = guest !== undefined;
  if (args.cleanup !== true) return { was_running };
  // The error is dropped here. The caller tries `instance.cleanup` next, which reports the reason.
  const cleaned = await driver.cleanup(args.name).then(
    () => true,
    () => false,
  );
  return { was_running, cleaned };
};

export const stateOfInstance: Actions['instance.state'] = async (world, args) => {
  const guests = await hypervisorOf(world.drivers, args.hypervisor).list();
  return { runs: guests.some((guest) => guest.uuid === args.instance && guest.state !== 'shutdown') };
};

export const resetInstance: Actions['instance.reset'] = async (world, args) => {
  const driver = hypervisorOf(world.drivers, args.hypervisor);
  const guest = (await driver.list()).find((candidate) => candidate.name === args.name);
  if (guest?.uuid !== args.instance || guest.state === 'shutdown') return 'not-running';
  await driver.reset(args.name, args.key ?? world.env.uuid());
  return null;
};

export const cleanupInstance: Actions['instance.cleanup'] = async (world, args) => {
  const driver = hypervisorOf(world.drivers, args.hypervisor);
  const guest = (await driver.list()).find((candidate) => candidate.name === args.name);
  // Another instance with the same name may be running by now. It must not be stopped.
  if (guest && guest.uuid !== args.instance) return null;
  if (guest) world.stopping(args.instance);
  if (guest) await driver.stop(args.name, 0);
  await driver.cleanup(args.name);
  await deactivateInstance(world, args.instance);
  return null;
};

/** Converts parameters to strings for a script's environment. Parameters that are null are left out. */
function asText(params: Params): Record<string, string> {
  const text: Record<string, string> = {};
  for (const [key, value] of Object.entries(params)) if (value !== null) text[key] = String(value);
  return text;
}

function unsealed(
  world: ActionWorld,
  sealed: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(sealed).map(([key, text]) => [key, openParameter(world, key, text)]),
  );
}

function openParameter(world: ActionWorld, key: string, sealed: string): string {
  try {
    return world.unseal(sealed);
  } catch (error) {
    throw new Error(`OS parameter ${key}: ${(error as Error).message}`);
  }
}

export const testSecrets: Actions['test.secrets'] = async (world, { secrets }) => ({
  found: Object.entries(unsealed(world, secrets)).map(
    ([key, value]) => `${key} (${value.length} characters)`,
  ),
});

type WritableDisk = GuestDisk & { readonly size_mib: number };

/**
 * Prepares the instance's disks so that a job step can write to them. For mirrored disks, only this host's
 * replicas count as in sync from then on.
 */
export async function ownDisks(world: ActionWorld, instance: Instance): Promise<readonly WritableDisk[]> {
  const paths = await diskPaths(world, instance);
  await prepareMirrors(world, instance.uuid, () => void instanceOf(world, instance.uuid));
  await world.generations.advance(instance.uuid, true);
  return diskSpecs(world.state, instance).map((spec, at) => writable(spec, paths[at]!));
}

/**
 * Prepares new disks for writing. They belong to no instance yet, and have no secondary replica that would
 * need to be marked as out of sync.
 */
async function newDisks(world: ActionWorld, disks: readonly PlacedDisk[]): Promise<readonly WritableDisk[]> {
  const found: WritableDisk[] = [];
  for (const { template, spec } of disks) {
    const { exists, path } = await storageOf(world.drivers, template).info(spec);
    if (!exists) throw new Error(`disk ${spec.index} of ${spec.instance_name} is missing: ${path}`);
    found.push(writable(spec, await activateDisk(world, { template, spec })));
  }
  return found;
}

function writable({ uuid, mode, size }: DiskSpec, path: string): WritableDisk {
  return { path, mode, uuid, size_mib: size };
}

export const createOs: Actions['os.create'] = (world, args, ctx) =>
  runOs(world, args, ctx, 'create', (run, onLine) => world.drivers.os.create(run, onLine, ctx.signal));

export const renameOs: Actions['os.rename'] = (world, { instance, old_name }, ctx) =>
  runOs(
    world,
    { instance, reinstall: false, force_variant: true, osparams: {} },
    ctx,
    'rename',
    (run, onLine) => world.drivers.os.rename(run, old_name, onLine, ctx.signal),
  );

/**
 * Ensures that the instance has no guest on this host. A guest that has powered off still has its disks open,
 * so its process is ended.
 * @throws Error if the guest is running here.
 */
export async function needNoGuest(
  { drivers }: ActionWorld,
  { uuid, name, hypervisor }: Pick<Instance, 'uuid' | 'name' | 'hypervisor'>,
): Promise<void> {
  const driver = hypervisorOf(drivers, hypervisor);
  const guest = (await driver.list()).find((candidate) => candidate.uuid === uuid);
  if (guest?.state === 'shutdown') await driver.stop(guest.name, 0);
  else if (guest !== undefined)
    throw new Error(`${name} is still running on this host and must be shut down first`);
}

/**
 * Drops very large values, because Linux cannot start a program with an environment variable of 128 KiB. Only
 * user data can be that large, and it is meant for the guest and not for the script.
 */
function withoutLargeValues(params: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(params).filter(([, value]) => value.length <= limits.sealed_chars),
  );
}

/**
 * Builds the input for a script of the instance's OS definition, with the private and secret parameters
 * decrypted.
 */
export function osRunOf(
  world: ActionWorld,
  args: NodeVerbs['os.create']['args'],
  all_disks: readonly WritableDisk[],
  script: 'create' | 'rename' | 'export' | 'import',
): OsRun {
  const instance = instanceOf(world, args.instance);
  // Leave out the disks for UEFI variables and TPM state, which have a `role`. They are matched by position,
  // because the disks may be new ones that replace the instance's disks in the same order.
  const disks = all_disks.filter((_disk, at) => !world.state.get('disks', instance.disks[at] ?? '')?.role);
  const cluster = world.state.get('cluster', 'cluster');
  if (!cluster) throw new Error('this host has no cluster configuration');
  const kept = withoutLargeValues(unsealed(world, asText(fillPrivateOsParams(cluster, instance))));
  const secret = withoutLargeValues(unsealed(world, args.secrets ?? {}));
  const osparams = { ...asText(fillOsParams(cluster, instance)), ...kept, ...args.osparams, ...secret };
  const secret_by_name = Object.entries(osparams).flatMap(([name, value]) =>
    isSecretName(name) ? [value] : [],
  );
  return {
    guest: { ...guestSpec(world.state, { ...instance, disks: [] }, {}, []), disks },
    os: instance.os,
    osparams,
    hidden: [...new Set([...Object.values(kept), ...Object.values(secret), ...secret_by_name])],
    hypervisor: instance.hypervisor,
    disk_sizes_mib: disks.map(({ size_mib }) => size_mib),
    beparams: { ...fillBeParams(cluster, instance) },
    primary_node: world.state.get('nodes', world.node_uuid)?.name ?? '',
    secondary_nodes: secondariesOf(instance, disksOf(world.state, instance)).map(
      (uuid) => world.state.get('nodes', uuid)?.name ?? uuid,
    ),
    disk_names: disks.map(({ uuid }) => world.state.get('disks', uuid)?.name ?? null),
    no_route: withheldGateways(world.state, instance.nics),
    ctime: instance.ctime,
    mtime: instance.mtime,
    reinstall: args.reinstall,
    force_variant: args.force_variant === true,
    log_file: join(world.log_dir, `os-${script}-${instance.os}-${instance.name}.log`),
    timeout_ms: os_create_timeout_ms,
  };
}

/** Runs an OS script that writes to the instance's disks. It fails if the guest is running on this host. */
export async function runOs(
  world: ActionWorld,
  args: NodeVerbs['os.create']['args'],
  ctx: ActionContext,
  script: 'create' | 'rename' | 'import',
  act: (run: OsRun, onLine: (line: string) => void) => Promise<void>,
): Promise<null> {
  const instance = instanceOf(world, args.instance);
  await needNoGuest(world, instance);
  try {
    if (!args.disks && hasClients(instance)) await evictClients(world, instance, ctx.signal);
    const disks = args.disks ? await newDisks(world, args.disks) : await ownDisks(world, instance);
    // Fencing kills the script if this node loses its lease, and resets the host if that fails. A script that
    // writes to local disks is not fenced: no other host can take those disks over, so fencing would risk a
    // reset for nothing.
    const is_fenced = disks.length > 0 && !isLocal(instance.disk_template);
    let lines = 0;
    await act(
      {
        ...osRunOf(world, args, disks, script),
        admit: is_fenced ? (pid) => fenceProgram(world, pid, ctx.signal) : undefined,
        opened: clientRecorder(world, args.disks ?? placedDisks(world, instance)),
      },
      (line) => {
        lines += 1;
        ctx.progress({ text: line.slice(0, 200), done: lines, total: null, unit: '', eta_s: null });
      },
    );
  } finally {
    await deactivateDisks(world, args.disks ?? heldDisks(world.state, instance));
  }
  return null;
}
