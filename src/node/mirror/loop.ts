/**
 * Keeps the mirrored disks of the guests that run here in step with the log: tells the gate what the applied state says,
 * has the replicas' hosts follow, brings up to date what fell behind, and asks the log to go on without a replica that
 * does not answer. What to do is decided in decide.ts; here it is done, one act a disk at a time, each with a bound, each
 * looked at anew with the next look.
 */

import type { StateView } from '../../config/api.ts';
import type { Command } from '../../config/commands.ts';
import { default_ha } from '../../config/defaults.ts';
import { soundNodeIn } from '../../config/ha/good-replica.ts';
import { cluster_key } from '../../config/keys.ts';
import type { Disk, Instance } from '../../config/model.ts';
import { featureOf, mirrorJobs } from '../../drivers/hypervisor/features.ts';
import type { HypervisorDriver } from '../../drivers/hypervisor/types.ts';
import type { MirrorJob, MirrorPeer, MirrorStatus } from '../../drivers/mirror/types.ts';
import { copiesNoDisks } from '../../ops/opcodes/disk/secondary-replica.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { instancePriority } from '../ha/decide.ts';
import { copyPatienceMs } from '../ha/secondary-replicas.ts';
import { type Drivers, storageOf } from '../host/drivers.ts';
import type { Env } from '../host/env.ts';
import { within } from '../host/within.ts';
import type { AskNode, FollowAsk } from '../mesh/methods.ts';
import { decideMirror, type MirrorAct, type MirrorView } from './decide.ts';
import { type MirroredDisk, mirroredDisks, mirrorSpec, otherNode, resyncRate } from './disks.ts';
import { type Failing, failedAgain, keepsFailing } from './failing.ts';
import { follow_method } from './follow.ts';
import { type BehindInstance, whoseTurn } from './turns.ts';
import { followProblem, writeProblem } from './write-problem.ts';

export interface MirrorLoopDeps {
  readonly env: Env;
  readonly state: StateView;
  readonly drivers: Pick<Drivers, 'hypervisors' | 'storage' | 'mirror'>;
  readonly node_uuid: string;
  readonly boot: number;
  /** null: a live lease whose index is applied here. */
  mayStart(): string | null;
  readonly ask: AskNode;
  /** Resolves when it is applied here; rejects when it was refused, or its outcome is not known. */
  propose(command: Command): Promise<void>;
}

export interface MirrorLeft {
  readonly disk: string;
  readonly left_bytes: number;
  /** Why its host could not write it. Absent: it can, or nobody knows. */
  readonly problem?: string;
  /** It has failed for as long as a lost host is waited for: `since` of the pair that is meant. */
  readonly keeps_failing?: number;
}

export interface MirrorLoop {
  /** Of disks whose second copy is being brought up to date, or cannot be written: how much of it is still to be copied. */
  progress(): readonly MirrorLeft[];
  /** Entries were applied: looks soon. */
  wake(): void;
  stop(): void;
}

const bytes_per_mib = 1 << 20;
const tick_ms = 500;
const act_timeout_ms = 15_000;
const look_timeout_ms = 5_000;
/** While a write waits for so long the hypervisor is not asked: it may not be able to answer. */
const silent_ms = 250;
const ask_again_min_ms = 1_000;
const ask_again_max_ms = 4_000;
/** Each attempt to write a copy that answers errors may hold up the guest for as long as a write is waited for. */
const rest_min_ms = 2_000;
const rest_max_ms = 300_000;

/** What this loop remembers of a disk; nothing of it is a promise. */
interface Memory {
  /** Who said that it follows, under which epoch; null: nobody. */
  peer: { readonly epoch: number; readonly at: MirrorPeer } | null;
  /** The peer that the gate was last told. */
  told: { readonly epoch: number; readonly at: MirrorPeer | null } | null;
  busy: boolean;
  ask_at_ms: number;
  ask_wait_ms: number;
  last_error: string;
  /** Why the second copy could not be written last; '': it could. */
  problem: string;
  /** null: not since it was in sync. */
  failing: Failing | null;
  /** How long it is left alone after the next such failure. */
  rest_ms: number;
  /** The owner's epoch whose guest was answered an error by the own copy; 0: none. */
  failed_in: number;
  /** As the hypervisor said last; null: it was not asked yet. */
  job: MirrorJob | null;
  /** At which the hypervisor was told last to copy; null: it was not told. */
  rate_bytes_s: number | null;
}

interface Guest {
  readonly driver: HypervisorDriver;
  readonly disks: readonly MirroredDisk[];
}

export function createMirrorLoop(deps: MirrorLoopDeps): MirrorLoop {
  const { env, state, drivers } = deps;
  const memories = new Map<string, Memory>();
  /** Instances whose second copies may be brought up to date now. */
  let turns: ReadonlySet<string> = new Set();
  let stopped = false;
  let looking = false;
  let again = false;
  let cancel: () => void = () => undefined;

  const limited = <T>(act: Promise<T>, timeout_ms: number, what: string) =>
    within(env.after, act, timeout_ms, what);

  function memoryOf(disk: string): Memory {
    const known = memories.get(disk);
    if (known) return known;
    const fresh: Memory = {
      peer: null,
      told: null,
      busy: false,
      ask_at_ms: 0,
      ask_wait_ms: ask_again_min_ms,
      last_error: '',
      problem: '',
      failing: null,
      rest_ms: rest_min_ms,
      failed_in: 0,
      job: null,
      rate_bytes_s: null,
    };
    memories.set(disk, fresh);
    return fresh;
  }

  const staleHere = (): readonly Disk[] => state.find('disks', `stale ${deps.node_uuid}`);
  const hasWork = () => ownMirrored().length > 0 || staleHere().length > 0;
  const ownMirrored = (): readonly Instance[] =>
    state
      .find('instances', `owner ${deps.node_uuid}`)
      .filter(({ owner, disks }) => disks.length > 0 && owner.boot === deps.boot)
      .filter(({ disks }) => state.get('disks', disks[0]!)?.mirror !== undefined);

  /** Guests of this host that run under the epoch of now, with their mirrored disks. */
  async function guests(): Promise<readonly Guest[]> {
    const owned = ownMirrored();
    const known = new Set(owned.flatMap(({ disks }) => disks));
    for (const disk of memories.keys()) if (!known.has(disk)) memories.delete(disk);
    if (owned.length === 0) return [];
    const found: Guest[] = [];
    for (const driver of drivers.hypervisors.values()) {
      const listed = await limited(driver.list(), look_timeout_ms, `listing ${driver.name} guests`);
      for (const instance of owned) {
        const guest = listed.find(({ uuid }) => uuid === instance.uuid);
        if (guest?.epoch !== instance.owner.epoch) continue;
        for (const disk of guest.failed_disks ?? []) memoryOf(disk).failed_in = guest.epoch;
        found.push({ driver, disks: mirroredDisks(state, instance) });
      }
    }
    return found;
  }

  /** Copies that were replaced by others elsewhere. */
  async function removeStale(): Promise<void> {
    for (const disk of staleHere()) {
      const instance = state.get('instances', disk.instance);
      const spec = instance && diskSpecs(state, instance).find(({ uuid }) => uuid === disk.uuid);
      // Only a state that is current says that it is of no use.
      if (!spec || deps.mayStart() !== null) return;
      await limited(drivers.mirror.forget(disk.uuid), act_timeout_ms, `forgetting disk ${disk.uuid}`);
      // Said before, with an outcome that was not known: by now there may be a new one in its place.
      if (state.get('disks', disk.uuid)?.mirror?.stale?.includes(deps.node_uuid) !== true) return;
      await limited(
        storageOf(drivers, disk.dev_type).remove(spec),
        act_timeout_ms,
        `removing disk ${disk.uuid}`,
      );
      await deps.propose({
        type: 'mirror-copy-gone',
        time: env.wall_s(),
        disk: disk.uuid,
        node: deps.node_uuid,
      });
    }
  }

  async function look(): Promise<void> {
    await removeStale().catch((error: Error) => {
      if (!stopped) env.log('warn', 'a copy that is of no use is not removed yet', { error: error.message });
    });
    const found = await guests();
    if (found.length === 0) return;
    const statuses = await limited(drivers.mirror.status(), look_timeout_ms, 'asking the gate');
    turns = whoseTurn(found.flatMap(({ disks }) => behind(disks, statuses)));
    await Promise.all(
      found.map(async ({ driver, disks }) => {
        if (driver.mirror === undefined) {
          // Or jobs would wait for it.
          for (const { disk } of disks) memoryOf(disk.uuid).problem = copiesNoDisks(driver.name);
          return;
        }
        const { name } = disks[0]!.instance;
        // In sync and connected: nothing that the hypervisor says would change what is to be done.
        const well = disks.every((disk) => isWell(disk, statuses) && !isNewlyFailed(disk));
        const waits = disks.some(({ disk }) => (gateOf(disk.uuid, statuses)?.waiting_ms ?? 0) > silent_ms);
        const jobs = well ? [] : waits ? null : await jobsOf(driver, name);
        // It came from another host and has not gone on yet: whoever sees to that tells the gate.
        if (!well && jobs?.length === 0) return;
        for (const disk of disks) {
          // Nobody writes one that the guest is yet to get: whoever plugs it sees to the gate.
          if (jobs?.some((job) => job.disk === disk.disk.uuid) !== false) act(driver, disk, statuses, jobs);
        }
      }),
    );
  }

  /** An instance whose second copies lack something, as far as it is known. */
  function behind(
    disks: readonly MirroredDisk[],
    statuses: readonly MirrorStatus[],
  ): readonly BehindInstance[] {
    const lacking = disks.filter(({ mirror }) => mirror.in_sync.length < mirror.nodes.length);
    const [first] = lacking;
    if (first === undefined) return [];
    const left = lacking.map(({ disk }) => memoryOf(disk.uuid).job?.left_bytes ?? null);
    return [
      {
        instance: first.instance.uuid,
        priority: instancePriority(first.instance),
        begun: lacking.some(({ disk }) => gateOf(disk.uuid, statuses)?.mode === 'relay'),
        left_bytes: left.includes(null) ? null : left.reduce<number>((sum, bytes) => sum + (bytes ?? 0), 0),
      },
    ];
  }

  const isNewlyFailed = ({ instance, disk, mirror }: MirroredDisk): boolean =>
    memoryOf(disk.uuid).failed_in === instance.owner.epoch && mirror.own_failed !== true;

  function isWell({ disk, mirror }: MirroredDisk, statuses: readonly MirrorStatus[]): boolean {
    const gate = gateOf(disk.uuid, statuses);
    return (
      mirror.in_sync.length > 1 &&
      gate?.epoch === mirror.epoch &&
      gate.mode === 'relay' &&
      gate.connected &&
      gate.compares !== true &&
      gate.waiting_ms === 0
    );
  }

  /** null: it does not answer. What stops a guest waits for its writes, and all of the hypervisor with it. */
  const jobsOf = (driver: HypervisorDriver, name: string): Promise<readonly MirrorJob[] | null> =>
    limited(mirrorJobs(driver, name), look_timeout_ms, `asking ${name} for its mirrors`).catch(
      (error: Error) => {
        if (!stopped) env.log('info', 'mirrored disks', { instance: name, error: error.message });
        return null;
      },
    );

  function act(
    driver: HypervisorDriver,
    mirrored: MirroredDisk,
    statuses: readonly MirrorStatus[],
    jobs: readonly MirrorJob[] | null,
  ): void {
    const { uuid } = mirrored.disk;
    const memory = memoryOf(uuid);
    if (memory.busy) return;
    memory.busy = true;
    // Another second copy does not wait for what the former one did.
    if (memory.failing !== null && memory.failing.pair !== mirrored.mirror.since)
      Object.assign(memory, { failing: null, problem: '', ask_at_ms: 0, rest_ms: rest_min_ms });
    const done = async (): Promise<void> => {
      const job = jobs?.find((one) => one.disk === uuid);
      memory.job = job ?? memory.job;
      const gate = gateOf(uuid, statuses);
      if (gate?.mode === 'relay' && gate.waiting_ms > 0)
        noteProblem(mirrored, memory, writeProblem(gate.reason));
      else if (mirrored.mirror.in_sync.length > 1) memory.problem = '';
      const rate_bytes_s = resyncRate(state, deps.node_uuid);
      if (job?.state === 'copying' && memory.rate_bytes_s !== null && memory.rate_bytes_s !== rate_bytes_s) {
        await limited(resume(driver, mirrored, memory), act_timeout_ms, `the rate of disk ${uuid}`);
      }
      const view = await viewOf(mirrored, memory, gate, jobs);
      const wanted = decideMirror(view);
      if (wanted === null || (wanted === 'ask' && env.now_ms() < memory.ask_at_ms)) return;
      await limited(carryOut(wanted, driver, mirrored, memory), act_timeout_ms, `${wanted} of disk ${uuid}`);
      memory.last_error = '';
      wake();
    };
    done()
      .catch((error: Error) => {
        noteProblem(mirrored, memory, followProblem(error.message));
        if (stopped || error.message === memory.last_error) return;
        memory.last_error = error.message;
        env.log('warn', 'a mirrored disk', {
          instance: mirrored.instance.name,
          disk: uuid,
          error: error.message,
        });
      })
      .finally(() => {
        memory.busy = false;
      });
  }

  function noteProblem({ mirror }: MirroredDisk, memory: Memory, problem: string): void {
    if (problem === '') return;
    memory.problem = problem;
    if (mirror.in_sync.length < 2) memory.failing = failedAgain(memory.failing, mirror.since, env.now_ms());
  }

  async function viewOf(
    mirrored: MirroredDisk,
    memory: Memory,
    gate: MirrorView['gate'],
    jobs: readonly MirrorJob[] | null,
  ): Promise<MirrorView> {
    const { instance, disk, mirror } = mirrored;
    const job = jobs?.find((one) => one.disk === disk.uuid);
    const { peer, told } = memory;
    return {
      epoch: mirror.epoch,
      in_sync: mirror.in_sync.length > 1,
      has_second: mirror.nodes.length > 1,
      gate,
      withdrawn: await drivers.mirror.withdrawn(disk.uuid),
      follows:
        peer !== null && peer.epoch === mirror.epoch && told?.epoch === mirror.epoch && told.at === peer.at,
      same_pair: (job?.since ?? 0) >= mirror.since,
      may_copy: turns.has(disk.instance),
      newly_failed: isNewlyFailed(mirrored),
      needs_second: soundNodeIn(state, instance) !== null,
      job: jobs === null ? 'unknown' : (job?.state ?? 'none'),
    };
  }

  async function carryOut(
    wanted: Exclude<MirrorAct, null>,
    driver: HypervisorDriver,
    mirrored: MirroredDisk,
    memory: Memory,
  ): Promise<void> {
    const { instance, disk, mirror } = mirrored;
    const { uuid } = disk;
    const if_epoch = instance.owner.epoch;
    switch (wanted) {
      case 'lead':
        return tell(mirrored, memory);
      case 'release':
        // Only a state that is current says that no other copy counts.
        if (deps.mayStart() !== null) return;
        return drivers.mirror.release(uuid, mirror.epoch);
      case 'ask':
        return ask(mirrored, memory);
      case 'compare':
        return drivers.mirror.compare(uuid, mirror.in_sync.length < 2);
      case 'relay':
        return drivers.mirror.relay(uuid, mirror.epoch);
      case 'renew':
        return featureOf(driver, 'mirror').renew(
          instance.name,
          uuid,
          mirror.epoch,
          disk.size * bytes_per_mib,
        );
      case 'resume':
        return resume(driver, mirrored, memory);
      case 'alone': {
        env.log('warn', 'a replica does not answer: asks the log to go on without it', {
          instance: instance.name,
          disk: uuid,
          node: otherNode(mirrored, deps.node_uuid),
          ...(memory.problem === '' ? {} : { problem: memory.problem }),
        });
        if (memory.problem !== '') {
          memory.ask_at_ms = env.now_ms() + memory.rest_ms;
          memory.rest_ms = Math.min(2 * memory.rest_ms, rest_max_ms);
        }
        const disks = [{ uuid, if_epoch: mirror.epoch }];
        return deps.propose({
          type: 'mirror-alone',
          time: env.wall_s(),
          uuid: instance.uuid,
          if_epoch,
          disks,
        });
      }
      case 'failed':
        return deps.propose({
          type: 'mirror-failed',
          time: env.wall_s(),
          uuid: instance.uuid,
          if_epoch,
          disk: uuid,
        });
      case 'in-sync':
        await deps.propose({
          type: 'mirror-in-sync',
          time: env.wall_s(),
          uuid: instance.uuid,
          if_epoch,
          disk: uuid,
          if_disk_epoch: mirror.epoch,
        });
        memory.problem = '';
        memory.failing = null;
        memory.rest_ms = rest_min_ms;
        env.log('info', 'a mirrored disk is in sync', { instance: instance.name, disk: uuid });
    }
  }

  async function resume(driver: HypervisorDriver, mirrored: MirroredDisk, memory: Memory): Promise<void> {
    const rate_bytes_s = resyncRate(state, deps.node_uuid);
    await featureOf(driver, 'mirror').resume(mirrored.instance.name, mirrored.disk.uuid, rate_bytes_s);
    memory.rate_bytes_s = rate_bytes_s;
  }

  /** Tells the gate of the epoch, and of the replica's host if that follows under it. */
  async function tell(mirrored: MirroredDisk, memory: Memory): Promise<void> {
    const { disk, mirror, spec } = mirrored;
    const at = memory.peer?.epoch === mirror.epoch ? memory.peer.at : null;
    const { path } = await storageOf(drivers, disk.dev_type).info(spec);
    await drivers.mirror.lead(mirrorSpec(state, mirrored, path), at);
    memory.told = { epoch: mirror.epoch, at };
  }

  async function ask(mirrored: MirroredDisk, memory: Memory): Promise<void> {
    const { disk, mirror } = mirrored;
    memory.ask_at_ms = env.now_ms() + memory.ask_wait_ms;
    memory.ask_wait_ms = Math.min(2 * memory.ask_wait_ms, ask_again_max_ms);
    const { fingerprint } = await drivers.mirror.identity();
    const failed = memory.problem === '' ? {} : ({ failed: true } as const);
    const params: FollowAsk = { disk: disk.uuid, epoch: mirror.epoch, fingerprint, ...failed };
    const at = await deps.ask(otherNode(mirrored, deps.node_uuid), follow_method, params);
    const before = memory.peer;
    const same = before !== null && JSON.stringify(before.at) === JSON.stringify(at);
    memory.peer = { epoch: mirror.epoch, at: same ? before.at : at };
    memory.ask_wait_ms = ask_again_min_ms;
    await tell(mirrored, memory);
  }

  const gateOf = (disk: string, statuses: readonly MirrorStatus[]): MirrorView['gate'] =>
    statuses.find(
      (one): one is NonNullable<MirrorView['gate']> => one.role === 'primary' && one.disk === disk,
    ) ?? null;

  function run(): void {
    if (stopped) return;
    if (looking) {
      again = true;
      return;
    }
    looking = true;
    again = false;
    cancel();
    look()
      .catch((error: Error) => {
        if (!stopped) env.log('warn', 'mirrored disks', { error: error.message });
      })
      .finally(() => {
        looking = false;
        if (stopped) return;
        if (again) run();
        else if (hasWork()) cancel = env.after(tick_ms, run);
      });
  }
  const wake = (): void => {
    if (hasWork()) run();
  };
  wake();

  return {
    progress: () =>
      ownMirrored()
        .flatMap(({ disks }) => disks)
        .flatMap((uuid): readonly MirrorLeft[] => {
          const { job = null, problem = '', failing = null } = memories.get(uuid) ?? {};
          const disk = state.get('disks', uuid);
          if (disk?.mirror?.in_sync.length !== 1 || (job?.state !== 'copying' && problem === '')) return [];
          const left_bytes = job?.left_bytes ?? disk.size * bytes_per_mib;
          if (problem === '') return [{ disk: uuid, left_bytes }];
          const { since } = disk.mirror;
          const patience_ms = copyPatienceMs(state.get('cluster', cluster_key)?.ha ?? default_ha);
          const hopeless = keepsFailing(failing, since, env.now_ms(), patience_ms);
          return [{ disk: uuid, left_bytes, problem, ...(hopeless && { keeps_failing: since }) }];
        }),
    wake,
    stop() {
      stopped = true;
      cancel();
    },
  };
}
