/**
 * A fake cluster for tests of the job engine and the opcodes. Proposals are applied to a real state machine
 * at increasing indices. Remote calls (verbs) act on fake nodes that remember their guests and disks. Calls
 * are idempotent and recorded, and a test can inject a fault into any proposal or call. Time only passes when
 * the test advances it.
 */

import type { StateView } from '../../config/api.ts';
import type { Command } from '../../config/commands.ts';
import { isReplicated, usesDrbd } from '../../config/disk-templates.ts';
import { jobKey, stepKey } from '../../config/keys.ts';
import type { Evidence, Job, OpInput } from '../../config/model.ts';
import { createState } from '../../config/store/state.ts';
import { runAtOnce } from '../../node/base/api/paced.ts';
import { verifyCluster } from '../../node/services/problems/verify-view.ts';
import type { PlacementQueue } from '../placement-types.ts';
import {
  createPlacementQueue,
  direct_placement,
  type PlacementEngine,
  supposedPlacement,
} from '../planning/placement-queue.ts';
import { NodeCallError, OpError, type OpsPorts, type StepKey } from '../types.ts';
import type { VerbName } from '../verbs/node-verbs.ts';
import { createFakeClock } from './fake-clock.ts';
import { initCluster } from './fake-cluster.ts';
import {
  createFakeNode,
  createReports,
  type FakeCall,
  type FakeHosts,
  type FakeNode,
  type FakeVerbs,
  nodeOf,
  removeStaleCopies,
} from './fake-node.ts';
import { snapshotVolumesOn } from './fake-snapshots.ts';
import { pretendedReport } from './pretended-plan.ts';
import { disk_verbs } from './verbs/disk-verbs.ts';
import { export_verbs } from './verbs/export-verbs.ts';
import { guest_verbs } from './verbs/guest-verbs.ts';
import { host_verbs } from './verbs/host-verbs.ts';
import { replica_verbs } from './verbs/replica-verbs.ts';

/**
 * What happens to one proposal: it is applied and answered, it is lost, or it is applied but its answer is
 * lost.
 */
export type ProposalFate = 'apply' | 'lose' | 'apply-then-lose';

export interface CallSeen {
  readonly node: string;
  readonly key: StepKey;
  readonly verb: VerbName;
  readonly args: Readonly<Record<string, unknown>>;
}

export interface FakeWorld extends FakeHosts {
  readonly calls: readonly CallSeen[];
  readonly proposals: readonly Command[];
  readonly barred: ReadonlyMap<string, number>;
  readonly removed_members: readonly number[];
  /** Creates the interfaces through which one job engine reaches this fake cluster. */
  ports(hooks?: Hooks): OpsPorts;
  submit(...jobs: readonly (readonly OpInput[])[]): readonly number[];
  submitWith(
    options: {
      readonly priority?: number;
      readonly depends?: Job['depends'];
      readonly reason?: Job['reason'];
    },
    ...ops: readonly OpInput[]
  ): number;
  job(id: number): Job;
  /** Lets timers due within `ms` fire, in order. */
  advance(ms: number): void;
  onApplied(handler: () => void): void;
  addInstance(name: string, options?: InstanceOptions): string;
}

interface InstanceOptions {
  readonly node?: string;
  readonly template?: string;
  readonly up?: boolean;
  readonly burnin?: string;
  /** Adds the state disk for Secure Boot. */
  readonly secure_boot?: true;
  /** Guests of `lxc` cannot be migrated. */
  readonly hypervisor?: 'fake' | 'lxc' | 'kvm';
}

export interface Hooks {
  /**
   * Overrides the default fake of the paired cluster (the other site), which always answers and has enough
   * capacity.
   */
  readonly sites?: Partial<OpsPorts['sites']>;
  readonly proposal?: (command: Command, count: number) => ProposalFate;
  /** Before a verb acts; may throw a {@link NodeCallError}, or wait. */
  readonly call?: (call: CallSeen, count: number) => Promise<void> | void;
  readonly filterProblems?: (node: string) => readonly string[];
  /** Before a node answers a ping; may wait. */
  readonly ping?: (node: string, signal: AbortSignal) => Promise<void> | void;
  /**
   * Overrides the node reports that the leader sees, which by default show the current state of the fake
   * nodes.
   */
  readonly live?: OpsPorts['live'];
  /** Replaces the default placement engine, which answers immediately. */
  readonly placement?: PlacementEngine;
}

const verbs: FakeVerbs = { ...disk_verbs, ...export_verbs, ...guest_verbs, ...host_verbs, ...replica_verbs };

export const node_uuid = (n: number): string => `node-${n}`;

export function createFakeWorld(node_count = 3): FakeWorld {
  const state = createState();
  const nodes = new Map<string, FakeNode>();
  const calls: CallSeen[] = [];
  const proposals: Command[] = [];
  /**
   * The nodes whose lease renewals are blocked, each with the number of blocks. A block exists only in one
   * leader's memory, so this map belongs to the job engine that was created last.
   */
  let barred = new Map<string, number>();
  const removed_members: number[] = [];
  const evidence = new Map<string, Evidence>();
  const silent = new Set<string>();
  const stuck = new Set<string>();
  const failing_hooks = new Set<string>();
  const unpowered = new Set<string>();
  const handlers: (() => void)[] = [];
  const clock = createFakeClock();
  let drawn = 0;
  let requests = 0;

  function apply(command: Command): unknown {
    const result = state.apply(state.index + 1, command);
    for (const handler of handlers) handler();
    removeStaleCopies(world);
    if (!result.ok) throw Object.assign(new Error(result.error.message), result.error);
    return result.value;
  }

  function act(node: FakeNode, uuid: string, verb: VerbName, args: CallSeen['args']): unknown {
    const instance = state.get('instances', String(args.instance));
    const perform = verbs[verb] as (call: Omit<FakeCall<VerbName>, 'args'> & { args: unknown }) => unknown;
    return perform({ ...world, clock, unpowered, node, uuid, verb, args, instance });
  }

  function needAlive(uuid: string): void {
    if (evidence.has(uuid)) throw new NodeCallError('node-lost', `${state.get('nodes', uuid)?.name} is down`);
  }

  function ports(hooks: Hooks = {}): OpsPorts {
    let proposed = 0;
    let called = 0;
    const bars = new Map<string, number>();
    barred = bars;
    const queue = createPlacementQueue({ state, engine: hooks.placement ?? direct_placement, live });
    return {
      state,
      async propose(command) {
        const fate = hooks.proposal?.(command, proposed++) ?? 'apply';
        proposals.push(command);
        await Promise.resolve();
        const unknown = () =>
          Object.assign(new Error('leadership lost'), { code: 'lost', outcome: 'unknown' });
        if (fate === 'lose') throw unknown();
        const value = apply(command);
        if (fate === 'apply-then-lose') throw unknown();
        return { index: state.index, value };
      },
      async call(uuid, key, index, verb, args, _onProgress, signal) {
        const seen: CallSeen = { node: uuid, key, verb, args: args as CallSeen['args'] };
        calls.push(seen);
        // Like a real node, refuse a call for a step that has already ended.
        const step = state.get('steps', stepKey(key.job, key.op, key.step));
        if (step === undefined || (!key.undo && step.status !== 'open') || step.status === 'undone') {
          throw new NodeCallError(
            'failed',
            `late call: ${verb} for step ${key.step}, which is ${step?.status ?? 'gone'}`,
          );
        }
        if (step.node !== uuid) throw new NodeCallError('refused', `step ${key.step} is for ${step.node}`);
        if (index > state.index) throw new Error(`call at index ${index}, which is not applied yet`);
        await Promise.resolve();
        await hooks.call?.(seen, called++);
        if (signal.aborted) throw new NodeCallError('canceled', 'canceled');
        needAlive(uuid);
        const node = nodeOf(nodes, uuid);
        const id = JSON.stringify([key.job, key.op, key.step, key.undo]);
        if (!node.done.has(id)) node.done.set(id, act(node, uuid, verb, seen.args));
        return node.done.get(id);
      },
      async ping(uuid, signal) {
        await hooks.ping?.(uuid, signal);
        if (signal.aborted) throw new NodeCallError('canceled', 'canceled');
        needAlive(uuid);
      },
      async observe(uuid, { copies }, signal) {
        await this.ping(uuid, signal);
        return copies.map(({ id, generation }) => ({
          id,
          node: uuid,
          generation,
          owner_epoch: 0,
          problem: null,
        }));
      },
      filterProblems: async (uuid) => hooks.filterProblems?.(uuid) ?? [],
      async verifyNode(uuid) {
        needAlive(uuid);
        return act(nodeOf(nodes, uuid), uuid, 'node.verify', {}) as Awaited<
          ReturnType<OpsPorts['verifyNode']>
        >;
      },
      supposePlacement: (view, ...rest) =>
        withPretendedPlans(view, supposedPlacement(hooks.placement ?? direct_placement)(view, ...rest)),
      async askNode(uuid, verb, args) {
        try {
          needAlive(uuid);
          const call = { node: uuid, key: { job: 0, op: 0, step: 0, undo: false }, verb, args } as CallSeen;
          await hooks.call?.(call, calls.length);
          return { result: await act(nodeOf(nodes, uuid), uuid, verb, call.args) };
        } catch (error) {
          throw new OpError('OpExecError', (error as Error).message, 'environment_error');
        }
      },
      placement: withPretendedPlans(state, queue),
      // The agent implements real queries. This fake returns one row that shows the form of the request.
      query: async ({ form }) => [[form]],
      sites: {
        contact: async () => null,
        checkHere: async () => [],
        checkThere: async () => null,
        warnings: async () => new Map(),
        obstacles: async () => [],
        outOfSync: async () => [],
        verify: async () => ({ since: 1, pending: 0, findings: [] }),
        ...hooks.sites,
      },
      live: hooks.live ?? live,
      async problems(ask) {
        const reports = state.list('nodes').flatMap(({ uuid }) => {
          const report = this.live(uuid);
          return report ? [[uuid, report] as const] : [];
        });
        const known = { state, live: new Map(reports), wall_s: clock.wall_s() };
        return runAtOnce(verifyCluster({ ...known, leader: 1, voters: this.voters() }, ask));
      },
      evidence: (uuid) => evidence.get(uuid) ?? null,
      barLease(uuid) {
        bars.set(uuid, (bars.get(uuid) ?? 0) + 1);
        return () => {
          const left = bars.get(uuid)! - 1;
          if (left === 0) bars.delete(uuid);
          else bars.set(uuid, left);
        };
      },
      removeMember(member) {
        if (!removed_members.includes(member)) removed_members.push(member);
        return Promise.resolve();
      },
      voters: () => state.list('nodes').map((node) => node.member),
      leader: () => node_uuid(1),
      now_ms: clock.now_ms,
      wall_s: clock.wall_s,
      after: clock.after,
      uuid: () => `uuid-${++drawn}`,
      random: () => (++drawn * 0.618) % 1,
      log: () => undefined,
    };
  }

  const world: FakeWorld = {
    state,
    nodes,
    calls,
    proposals,
    removed_members,
    evidence,
    silent,
    stuck,
    failing_hooks,
    ports,
    apply,
    submit(...jobs) {
      const request = jobs.map((ops) => ({ ops, priority: 0, depends: [], reason: [] }));
      return apply({
        type: 'job-submit',
        time: 1,
        request_id: `r${++requests}`,
        jobs: request,
      }) as readonly number[];
    },
    submitWith({ priority = 0, depends = [], reason = [] }, ...ops) {
      const request_id = `r${++requests}`;
      return (
        apply({
          type: 'job-submit',
          time: 1,
          request_id,
          jobs: [{ ops, priority, depends, reason }],
        }) as readonly number[]
      )[0]!;
    },
    get barred() {
      return barred;
    },
    job: (id) => state.get('jobs', jobKey(id))!,
    advance(ms) {
      clock.advance(ms);
      // Wake the engine, because real nodes send reports as time passes.
      for (const handler of handlers) handler();
    },
    onApplied: (handler) => {
      handlers.push(handler);
    },
    addInstance: (name, options = {}) => addInstance(world, name, options),
  };
  const live = createReports(world);
  const node_uuids = Array.from({ length: node_count }, (_, at) => node_uuid(at + 1));
  initCluster(apply, node_uuids);
  for (const { uuid } of state.list('nodes')) nodes.set(uuid, createFakeNode());
  return world;
}

function addInstance(world: FakeWorld, name: string, options: InstanceOptions): string {
  const { state, nodes, apply } = world;
  const { node = node_uuid(1), template = 'sharedfile', up = true, hypervisor = 'fake' } = options;
  const uuid = `inst-${name}`;
  const disk = `disk-${name}`;
  const disks = template === 'diskless' ? [] : [disk, ...(options.secure_boot ? [`${disk}-vars`] : [])];
  const second = isReplicated(template) ? node_uuid(2) : null;
  if (usesDrbd(template)) enableDrbd(world);
  const port = 11_000 + state.count('disks');
  apply({
    type: 'instance-add',
    time: 1,
    boot: 1,
    instance: {
      uuid,
      ...(options.burnin && { burnin: options.burnin }),
      tags: [],
      name,
      primary_node: node,
      os: 'noop',
      hypervisor,
      hvparams: {},
      beparams: {},
      osparams: {},
      admin_state: up ? 'up' : 'down',
      admin_state_source: 'admin',
      disk_template: template,
      disks,
      nics: [],
    },
    disks: disks.map((id) => ({
      ...(second === null ? {} : { mirror: { nodes: [node, second], epoch: 1, in_sync: [node], since: 1 } }),
      uuid: id,
      name: null,
      dev_type: template,
      size: 128,
      mode: 'rw',
      logical_id: usesDrbd(template)
        ? [node, second!, port, port, port, 'secret']
        : ['loop', `/srv/${name}/${id}`],
      iv_name: `disk/${disks.indexOf(id)}`,
      instance: uuid,
      ...(id !== disk && { role: 'secure_boot' as const }),
    })),
  });
  for (const id of disks) for (const on of [node, second]) if (on !== null) nodes.get(on)!.disks.add(id);
  for (const id of second === null ? [] : disks)
    apply({ type: 'mirror-in-sync', time: 1, uuid, if_epoch: 1, disk: id, if_disk_epoch: 1 });
  if (up) nodes.get(node)!.guests.set(name, 1);
  if (up) for (const id of disks) nodes.get(node)!.plugged.add(id);
  return uuid;
}

/**
 * Returns a message for everything that finished jobs must not leave behind: steps, locks, barred leases,
 * guests or disks that are not in the configuration, and configured disks that no node has.
 */
export function leftovers(world: FakeWorld): readonly string[] {
  const { state } = world;
  const found: string[] = [];
  const unfinished = state.list('jobs').filter((job) => job.end_timestamp === null);
  for (const job of unfinished) found.push(`job ${job.id} is ${job.status}`);
  for (const step of state.list('steps'))
    found.push(`step ${step.job}/${step.op}/${step.step} ${step.name} is left`);
  for (const job of state.list('jobs')) if (job.locks.length > 0) found.push(`job ${job.id} holds locks`);
  for (const uuid of world.barred.keys()) found.push(`node ${uuid} is still barred from leases`);
  const instances = new Map(state.list('instances').map((instance) => [instance.name, instance]));
  const disks = new Set(state.list('disks').map((disk) => disk.uuid));
  for (const [uuid, node] of world.nodes) {
    if (world.evidence.has(uuid)) continue;
    for (const [name, epoch] of node.guests) {
      const instance = instances.get(name);
      if (!instance) found.push(`guest ${name} is left on ${uuid}`);
      else if (instance.owner.node !== uuid || instance.owner.epoch !== epoch)
        found.push(
          `guest ${name} runs on ${uuid} epoch ${epoch}, owned by ${instance.owner.node} epoch ${instance.owner.epoch}`,
        );
      else if (instance.admin_state !== 'up') found.push(`guest ${name} runs though ${instance.admin_state}`);
    }
    for (const copy of node.copies.keys()) found.push(`a copy of ${copy} waits on ${uuid}`);
    for (const guest of node.sent.keys()) found.push(`${guest} stands still on ${uuid}`);
    const volumes = snapshotVolumesOn(state, uuid);
    for (const disk of node.disks)
      if (!disks.has(disk) && !volumes.includes(disk)) found.push(`disk ${disk} is left on ${uuid}`);
  }
  const present = new Set(
    [...world.nodes.values()].flatMap((node) => [...node.disks, ...node.foreign_volumes]),
  );
  for (const disk of disks)
    if (!present.has(disk)) found.push(`disk ${disk} is in the configuration and nowhere else`);
  return found;
}

export function enableDrbd(world: FakeWorld): void {
  const before = world.state.get('cluster', 'cluster')!.enabled_disk_templates;
  const enabled_disk_templates = [...new Set([...before, 'plain', 'drbd'])];
  const changes = { drbd_enabled: true, volume_group_name: 'xenvg', enabled_disk_templates };
  world.apply({ type: 'cluster-set', time: 1, changes });
}

function withPretendedPlans(state: StateView, queue: PlacementQueue): PlacementQueue {
  return {
    ...queue,
    report: async (ask, supposed) =>
      ask.type === 'evacuation' ||
      ask.type === 'stranded' ||
      ask.type === 'failovers' ||
      ask.type === 'allocator' ||
      ask.type === 'capacity'
        ? queue.report(ask, supposed)
        : (pretendedReport(state, ask) as never),
  };
}
