/**
 * The thin loop around the pure decider (ha/decide.ts): it shows it what the leader knows, and turns what it wants into
 * conditional entries and jobs. It never acts twice for the same thing: every repair job's request id names the
 * instance, its epoch and the attempt, and the state refuses a second one.
 */

import { unseenNodes } from '../../config/apply/apply-recover.ts';
import type { Command } from '../../config/commands.ts';
import { jobKey, meta_key } from '../../config/keys.ts';
import type { Cluster, Evidence, Node } from '../../config/model.ts';
import { fillNdParams, oobProgram } from '../../config/params.ts';
import type { Env } from '../host/env.ts';
import { CommandRefused } from '../leader/ops-ports.ts';
import type { LeaseGranter } from '../lease/lease-granter.ts';
import type { Machine } from '../store/machine.ts';
import { type Attempts, type AttemptsView, failuresOf, retryDelayMs, tendAttempts } from './attempts.ts';
import { backHome, backSince } from './back-home.ts';
import {
  decide,
  evidenceFor,
  evidenceOn,
  type HaMemory,
  type HaWorld,
  isSuspect,
  no_memory,
  observe,
} from './decide.ts';
import { ailingChanges, toLeave, wellSince } from './degraded.ts';
import type { EvidenceView } from './evidence.ts';
import { vouchRefusal } from './fence-confirmation.ts';
import type { HaAction, HeardNode } from './ha-types.ts';
import { heldText } from './held.ts';
import { createJobWatch, forgetRemoved } from './job-watch.ts';
import { lossesToLift } from './lift-brake.ts';
import { awaitedPeers } from './lone-voter.ts';
import { createNodeNotes } from './node-notes.ts';
import { createPowerOff, unfreeable } from './power-off.ts';
import { createPowerWatch, type SilentNode } from './power-watch.ts';
import { createUnrest } from './repair-candidates.ts';
import { type CopyAttempts, copiesToReplace, tendCopyAttempts } from './secondary-replicas.ts';
import { settleBar } from './settle-bar.ts';

export interface HaLoop {
  /** Why an operator's word that the node is off is not taken now; null: it is. */
  vouchRefusal(node: Node): string | null;
  /** Against the node; with `instance_uuid`, or that it has given that one up. */
  evidence(node_uuid: string, instance_uuid?: string): Evidence | null;
  /** This host votes alone, has rebooted, and may start nothing yet (ha/lone-voter.ts). */
  awaitsPeer(): boolean;
  /** What holds repair back in the whole cluster, and the way on; '': nothing. */
  held(): string;
  /** Names of the nodes that are logged as lost by it; null: it was not on. @throws CommandRefused when it is too early */
  liftBrake(): Promise<readonly string[] | null>;
  stop(): void;
}

export interface HaLoopDeps {
  readonly env: Env;
  readonly machine: Pick<Machine, 'state'>;
  readonly granter: Pick<LeaseGranter, 'bar' | 'heard' | 'live'>;
  /** {@link ClockRates.off} */
  clocksOff(): ReadonlyMap<string, number>;
  /** The leader's. */
  readonly self_member: number;
  readonly self_boot: number;
  votesAlone(): boolean;
  readonly term: number;
  /** When this leader's own-term entry was applied. */
  readonly since_ms: number;
  propose(command: Command): Promise<{ index: number; value: unknown }>;
  /** Of another host, by an out-of-band program. Ends in bounded time. */
  isPowered(program: string, node: string): Promise<boolean>;
  /** Switches another host off, by an out-of-band program. Ends in bounded time; rejects when the program fails. */
  powerOff(program: string, node: string): Promise<void>;
  /** At each look while a node is silent: time alone makes evidence then. */
  onSilence?(): void;
}

const tick_ms = 250;

export function createHaLoop(deps: HaLoopDeps): HaLoop {
  const { env, machine, granter } = deps;
  const { state } = machine;
  let stopped = false;
  let acting = false;
  let held_reason = '';
  let disarming: { readonly id: string; readonly until_ms: number } | null = null;
  let memory: HaMemory = no_memory;
  let attempts: Attempts = new Map();
  /** Of nodes recorded as ailing that say so no more. */
  let well_since_ms: ReadonlyMap<string, number> = new Map();
  /** Of nodes whose hosts were shut down in order. */
  let back_since_ms: ReadonlyMap<string, number> = new Map();
  /** Of second copies of mirrored disks, whose guests run meanwhile. */
  let copies: CopyAttempts = new Map();
  /** Repair jobs submitted by this leader, by instance: their request ids never come twice. */
  const submitted = new Map<string, number>();
  /** Of nodes heard: the word that was given of each, '' for none, and since when this leader knows it. */
  const words = new Map<string, { readonly key: string; readonly since_ms: number }>();
  const jobs = createJobWatch(state);
  const unrest = createUnrest(state);
  const power = createPowerWatch({ now_ms: env.now_ms, log: env.log, isPowered: deps.isPowered });

  const power_off = createPowerOff({
    now_ms: env.now_ms,
    wall_s: env.wall_s,
    log: env.log,
    nodes: () => state.list('nodes'),
    propose: deps.propose,
    powerOff: deps.powerOff,
    wanted() {
      const cluster = state.get('cluster', 'cluster');
      if (stopped || cluster?.ha.power_off !== 'yes') return [];
      const seen: HaWorld = { ...view(cluster), failures: new Map() };
      return unfreeable({ ...seen, memory: observe(memory, seen) }, silentNodes(cluster));
    },
    ran: (node_uuid) => power.askSoon(node_uuid),
  });

  const noteNodes = createNodeNotes((command) =>
    attempt('notes on nodes', async () => {
      await deps.propose(command);
    }),
  );

  const at_election = new Set(state.list('nodes').map(({ uuid }) => uuid));
  const joined_ms = new Map<string, number>();

  /** What evidence is judged by. */
  function sight(cluster: Cluster): EvidenceView {
    const nodes = state.list('nodes');
    for (const { uuid } of nodes)
      if (!at_election.has(uuid) && !joined_ms.has(uuid)) joined_ms.set(uuid, env.now_ms());
    const own = nodes.find(({ member }) => member === deps.self_member);
    return {
      now_ms: env.now_ms(),
      leader_since_ms: deps.since_ms,
      joined_ms,
      ...(own === undefined ? {} : { leader: own.uuid }),
      ha: cluster.ha,
      nodes,
      heard: granter.heard(),
      unseen: unseen(),
      no_power: power.proofs(),
    };
  }

  function view(cluster: Cluster): AttemptsView & Omit<HaWorld, 'failures'> {
    const seen = { ...sight(cluster), live: granter.live(), busy: jobs.busy() };
    return {
      ...seen,
      wall_s: env.wall_s(),
      cluster,
      groups: state.list('groups'),
      ...unrest(seen, [...seen.busy, ...attempts.keys(), ...copies.keys()]),
      clocks_off: deps.clocksOff(),
      job_ended_at_ms: jobs.look(seen.now_ms),
      job: (id) => state.get('jobs', jobKey(id)),
    };
  }

  function awaited(): readonly Node[] {
    const cluster = state.get('cluster', 'cluster');
    return cluster && deps.votesAlone() ? awaitedPeers(sight(cluster), deps.self_boot) : [];
  }

  function silentNodes(cluster: Cluster): readonly SilentNode[] {
    const seen = sight(cluster);
    return state.list('nodes').flatMap((node) => {
      if (!isSuspect(seen, node.uuid)) return [];
      const group = state.get('groups', node.group);
      const program = group === undefined ? '' : oobProgram(fillNdParams(cluster, group, node));
      return [{ uuid: node.uuid, name: node.name, boot: node.boot, program }];
    });
  }

  /** @param count of attempts in a row, this one included */
  async function submitJob(
    instance_uuid: string,
    op: Record<string, unknown> & { OP_ID: string },
    why: string,
    count: number,
  ): Promise<number | null> {
    const instance = state.get('instances', instance_uuid);
    if (!instance) return null;
    const serial = (submitted.get(instance_uuid) ?? 0) + 1;
    const { value } = await deps.propose({
      type: 'job-submit',
      time: env.wall_s(),
      request_id: `repair:${instance_uuid}:${instance.owner.epoch}:${deps.term}:${serial}:${op.OP_ID}`,
      jobs: [
        {
          ops: [op],
          priority: -10,
          depends: [],
          reason: [['skein:repair', why, Math.round(env.wall_s() * 1e9)]],
        },
      ],
    });
    const job = (value as readonly number[])[0]!;
    submitted.set(instance_uuid, serial);
    env.log('warn', 'repair', { instance: instance.name, op: op.OP_ID, job, count, why });
    return job;
  }

  async function submit(
    instance_uuid: string,
    op: Record<string, unknown> & { OP_ID: string },
    why: string,
  ): Promise<void> {
    const count = (attempts.get(instance_uuid)?.count ?? 0) + 1;
    const job = await submitJob(instance_uuid, op, why, count);
    if (job === null) return;
    attempts = new Map(attempts).set(instance_uuid, { job, count, state: 'running', at_ms: env.now_ms() });
  }

  /** What hosts say of themselves, and of their clocks, goes into the log; then one guest at a time leaves those that are not well. */
  async function tendAiling(seen: HaWorld): Promise<void> {
    well_since_ms = wellSince(well_since_ms, seen);
    for (const { node, ...found } of ailingChanges(seen, well_since_ms)) {
      if (stopped) return;
      await attempt(`health of ${nodeName(node)}`, async () => {
        await deps.propose({ type: 'node-ailing', time: env.wall_s(), uuid: node, ...found });
      });
    }
    const leaves = toLeave(seen, state.list('jobs'));
    if (leaves === null || stopped) return;
    const { instance, reason, count } = leaves;
    await attempt('migrate', async () => {
      const op = { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: nameOf(instance), skein_repair: true };
      await submitJob(instance, op, reason, count);
    });
  }

  async function tendReturned(seen: HaWorld): Promise<void> {
    back_since_ms = backSince(back_since_ms, seen, () => state.find('jobs', 'open'));
    for (const { node, request_id } of backHome(seen, back_since_ms)) {
      if (stopped || state.get('requests', request_id) !== undefined) continue;
      if (node.returns === 'drained') {
        const changes = { returns: null };
        await attempt(`return of ${node.name}`, async () => {
          await deps.propose({ type: 'node-set', time: env.wall_s(), uuid: node.uuid, changes });
        });
        continue;
      }
      const allow_restart = seen.ha.host_shutdown === 'failover';
      await attempt(`return of ${node.name}`, async () => {
        const op = { OP_ID: 'OP_NODE_UNDRAIN', node_name: node.name, allow_restart };
        const why = `node ${node.name} was shut down in order, and is back`;
        const reason = [['skein:repair', why, Math.round(env.wall_s() * 1e9)] as const];
        const jobs = [{ ops: [op], priority: 0, depends: [], reason }];
        await deps.propose({ type: 'job-submit', time: env.wall_s(), request_id, jobs });
      });
    }
  }

  async function replaceCopies(seen: HaWorld): Promise<void> {
    copies = tendCopyAttempts(copies, seen.now_ms, (id) => state.get('jobs', jobKey(id)));
    for (const { instance, reason } of copiesToReplace(seen, copies)) {
      if (stopped) return;
      const op = {
        OP_ID: 'OP_INSTANCE_REPLACE_DISKS',
        instance_name: nameOf(instance),
        mode: 'replace_new_secondary',
        skein_repair: true,
      };
      await attempt('replace-disks', async () => {
        const count = (copies.get(instance)?.count ?? 0) + 1;
        const job = await submitJob(instance, op, reason, count);
        if (job !== null) copies = new Map(copies).set(instance, { job, count, failed_at_ms: null });
      });
    }
  }

  async function act(action: HaAction): Promise<void> {
    switch (action.type) {
      case 'node-health': {
        const command: Command = {
          type: 'node-health',
          time: env.wall_s(),
          uuid: action.node,
          health: action.health,
          reason: action.reason,
          if_boot: action.if_boot,
        };
        if (action.health !== 'lost' && action.health !== 'fenced') {
          await deps.propose(command);
          return;
        }
        // Rule 4 of docs/ha.md: no lease from the proposal until it is applied or refused. Its outcome may stay
        // unknown although the lead is kept: then the bar stays until something proposed after it is decided.
        const release = granter.bar(action.node);
        await settleBar(
          { after: env.after, propose: deps.propose, stopped: () => stopped },
          command,
          release,
        );
        return;
      }
      case 'failover':
        return submit(
          action.instance,
          {
            OP_ID: 'OP_INSTANCE_FAILOVER',
            instance_name: nameOf(action.instance),
            ...(action.target ? { target_node: nodeName(action.target) } : {}),
            ...(action.shutdown_timeout_s ? { shutdown_timeout: action.shutdown_timeout_s } : {}),
            skein_repair: true,
          },
          action.reason,
        );
      case 'remake': {
        const op = {
          OP_ID: 'OP_INSTANCE_REMAKE',
          instance_name: nameOf(action.instance),
          skein_repair: true,
        };
        return submit(action.instance, op, action.reason);
      }
      case 'user-down': {
        const op = {
          OP_ID: 'OP_INSTANCE_SHUTDOWN',
          instance_name: nameOf(action.instance),
          admin_state_source: 'user',
          skein_if_ended: true,
        };
        await submitJob(action.instance, op, 'it shut itself down (user_shutdown)', 1);
        return;
      }
      case 'start':
        return submit(
          action.instance,
          {
            OP_ID: 'OP_INSTANCE_STARTUP',
            instance_name: nameOf(action.instance),
            no_remember: true,
            skein_repair: true,
          },
          action.reason,
        );
      case 'hold':
        if (action.reason !== held_reason) env.log('warn', 'repair holds', { reason: action.reason });
        held_reason = action.reason;
        return;
      default:
        throw new Error(`unknown action ${JSON.stringify(action satisfies never)}`);
    }
  }
  const unseen = () => unseenNodes(state.get('meta', meta_key)?.recovery);
  const nameOf = (uuid: string) => state.get('instances', uuid)?.name ?? uuid;
  const nodeName = (uuid: string) => state.get('nodes', uuid)?.name ?? uuid;

  /** One act that fails must not keep the others from being done: it comes again with the next look. */
  async function attempt(what: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (stopped) return;
      const level = error instanceof CommandRefused ? 'info' : 'warn';
      env.log(level, 'a repair was not taken on', { what, error: (error as Error).message });
    }
  }

  /** A disarming ends by itself: counted by this leader's clock, from what the wall clock says is left when it learns of it. */
  async function tendDisarmed(): Promise<void> {
    const disarmed = state.get('meta', meta_key)?.disarmed;
    if (disarmed === undefined) return;
    const { id, time, for_s } = disarmed;
    if (disarming?.id !== id) {
      const passed_s = Math.min(for_s, Math.max(0, env.wall_s() - time));
      disarming = { id, until_ms: env.now_ms() + (for_s - passed_s) * 1_000 };
    }
    if (env.now_ms() < disarming.until_ms) return;
    await attempt('arming', async () => {
      await deps.propose({ type: 'ha-arm', time: env.wall_s(), id });
      env.log('warn', 'armed again: the time is over');
    });
  }

  async function boots(): Promise<void> {
    for (const [uuid, heard] of granter.heard()) {
      const node = state.get('nodes', uuid);
      if (stopped) return;
      if (node && heard.heard_at_ms !== null && unseen().has(uuid)) {
        await attempt(`first sight of ${node.name}`, async () => {
          await deps.propose({ type: 'node-seen', time: env.wall_s(), uuid });
        });
      }
      if (node) await attempt(`word on ${node.name}`, () => dropWord(node, heard));
      if (!node || heard.boot <= node.boot) continue;
      if (awaited().length > 0) continue;
      await attempt(`boot of ${node.name}`, async () => {
        await deps.propose({ type: 'node-boot', time: env.wall_s(), uuid, boot: heard.boot });
      });
    }
  }

  /** Whoever is heard after somebody said that it is off, in that boot, is not. */
  async function dropWord({ uuid, word }: Node, heard: HeardNode): Promise<void> {
    const key = word === undefined ? '' : `${word.boot} ${word.by} ${word.time}`;
    const known = words.get(uuid);
    // Of an earlier leader's it is known since the election, of one given meanwhile since now.
    if (known?.key !== key)
      words.set(uuid, { key, since_ms: known === undefined ? deps.since_ms : env.now_ms() });
    if (word === undefined || word.boot !== heard.boot) return;
    if ((heard.heard_at_ms ?? 0) <= words.get(uuid)!.since_ms) return;
    await deps.propose({ type: 'node-word-drop', time: env.wall_s(), uuid, boot: word.boot });
    env.log('warn', 'a node is heard that was said to be off', { node: nodeName(uuid), by: word.by });
  }

  function tend(seen: AttemptsView): void {
    const before = attempts;
    attempts = tendAttempts(before, seen);
    for (const [uuid, { count, state: now, job }] of attempts) {
      if (now !== 'failed' || before.get(uuid)?.state === 'failed') continue;
      const wait_ms = retryDelayMs(count);
      env.log('warn', 'a repair did not last', { instance: nameOf(uuid), job, count, wait_ms });
    }
    forgetRemoved(state, submitted);
  }

  async function once(): Promise<void> {
    await boots();
    await tendDisarmed();
    const cluster = state.get('cluster', 'cluster');
    if (!cluster) return;
    const silent = silentNodes(cluster);
    power.look(silent);
    if (silent.length > 0) deps.onSilence?.();
    const looked = view(cluster);
    tend(looked);
    const seen: HaWorld = { ...looked, failures: failuresOf(attempts) };
    memory = observe(memory, seen);
    const actions = decide({ ...seen, memory });
    power_off.look();
    if (!actions.some((action) => action.type === 'hold')) held_reason = '';
    for (const action of actions) {
      if (stopped) return;
      await attempt(action.type, () => act(action));
    }
    await tendReturned(seen);
    await tendAiling({ ...seen, memory, busy: jobs.busy() });
    await replaceCopies({ ...seen, memory, busy: jobs.busy() });
    if (!stopped) noteNodes(seen);
  }

  let cancel: () => void = () => undefined;
  function run(): void {
    if (stopped || acting) return;
    acting = true;
    cancel();
    once()
      .catch((error: Error) => {
        if (!stopped) env.log('error', 'the repair decider failed', { error: error.message });
      })
      .finally(() => {
        acting = false;
        if (!stopped) cancel = env.after(tick_ms, run);
      });
  }
  run();

  return {
    vouchRefusal(node) {
      const cluster = state.get('cluster', 'cluster');
      return cluster ? vouchRefusal(sight(cluster), node) : 'there is no cluster';
    },
    evidence(node_uuid, instance_uuid) {
      const cluster = state.get('cluster', 'cluster');
      if (!cluster) return null;
      const instance = instance_uuid === undefined ? undefined : state.get('instances', instance_uuid);
      return instance?.owner.node === node_uuid
        ? evidenceOn(sight(cluster), instance)
        : evidenceFor(sight(cluster), node_uuid);
    },
    awaitsPeer: () => awaited().length > 0,
    held() {
      const cluster = state.get('cluster', 'cluster');
      const peers = awaited();
      // Asked with every read.
      if (!cluster || (!memory.storm.on && peers.length === 0)) return '';
      return heldText(sight(cluster), peers);
    },
    async liftBrake() {
      const cluster = state.get('cluster', 'cluster');
      if (!cluster || !memory.storm.on) return null;
      const losses = lossesToLift({ ...view(cluster), failures: new Map() });
      if (typeof losses === 'string') throw new CommandRefused('denied', losses);
      // All at once: each is barred in the turn of its evidence.
      await Promise.all(losses.map(act));
      memory = { ...memory, storm: no_memory.storm };
      const lost = losses.map(({ node }) => nodeName(node)).sort();
      env.log('warn', 'a person lifted the storm brake', { lost });
      return lost;
    },
    stop() {
      stopped = true;
      cancel();
    },
  };
}
