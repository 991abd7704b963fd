/**
 * The leader's HA loop. Each pass gives the leader's current knowledge to a pure decision function
 * (decide.ts), and carries out the actions that it returns. This file defines the order of the steps. Only
 * one pass runs at a time.
 */

import { byUuid } from '../../../config/by-uuid.ts';
import type { Command } from '../../../config/commands.ts';
import { endsQuorum } from '../../../config/ha/planned-shutdown.ts';
import { attemptKey } from '../../../config/ha/repair-attempts.ts';
import { meta_key } from '../../../config/keys.ts';
import type { Cluster, Evidence, Node } from '../../../config/model.ts';
import { matchMachines } from '../../../config/nodes/machine.ts';
import type { Machine as NodeMachine } from '../../../config/nodes/tables.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';
import { ownPace, runPinned, type Steps } from '../../base/api/paced.ts';
import type { Machine } from '../../base/store/machine.ts';
import { CommandRefused } from '../leader/command-refused.ts';
import type { LeaseGranter } from '../lease/lease-granter.ts';
import { createActions } from './actions.ts';
import { type ColdStartDeps, createColdStartWatch } from './cold-start.ts';
import {
  decideHealth,
  decideRepairs,
  evidenceFor,
  evidenceOn,
  type HaMemory,
  type HaWorld,
  no_memory,
  observe,
} from './decide.ts';
import { successionRefusal } from './evidence.ts';
import { confirmationRefusal } from './fence-confirmation.ts';
import { attempt, attemptCommand, type HaPorts, nodeName } from './ha-ports.ts';
import type { HaAction } from './ha-types.ts';
import { heldText } from './held.ts';
import { createLeaderView } from './leader-view.ts';
import { lossesToLift } from './lift-brake.ts';
import { awaitedPeers } from './lone-voter.ts';
import {
  createDegradedHandler,
  createDisarmTimer,
  createHeartbeatRecorder,
  createReturnHandler,
} from './node-duties.ts';
import { createNodeNotes } from './node-notes.ts';
import { noteSightings, subjectOf } from './planner/diagnose.ts';
import { explainRepair } from './planner/explain.ts';
import { hungHostsToPowerOff } from './power/hung-hosts.ts';
import { createPowerOff, nodesToPowerOff } from './power/power-off.ts';
import { createPowerWatch } from './power/power-watch.ts';
import { knowsAllNodes, nodesToDisarm, quorumOf } from './quorum-ending.ts';
import { createRepairJobs } from './repair/repair-jobs.ts';
import { createRepairWaves } from './repair/repair-waves.ts';
import type { Sighting } from './world.ts';

export interface HaLoop {
  /**
   * Returns why an administrator's confirmation that the node is off is refused now, or null if it is
   * accepted.
   */
  confirmationRefusal(node: Node): string | null;
  /**
   * Returns proof that the node's guests have stopped, or null. The kind `horizon` covers only HA-managed
   * guests. With `instance_uuid`, the node's statement that it has stopped and released that instance is also
   * proof.
   */
  evidence(node_uuid: string, instance_uuid?: string): Evidence | null;
  /**
   * Whether this host is the only voter, has rebooted, and must reach a peer before it starts guests
   * (lone-voter.ts).
   */
  awaitsPeer(): boolean;
  /**
   * Returns a message with the next steps if mass-failure protection or a single voter's wait for a peer
   * holds repairs back, and otherwise ''.
   */
  held(): string;
  /** Describes the instance's pending repair for `instance why`. */
  explain(instance_uuid: string): readonly string[];
  /**
   * Ends mass-failure protection, which suspends failovers by timeout when many nodes fail together. Resolves
   * with the names of the nodes that this declares lost, or with null if the protection was not active.
   * @throws CommandRefused if too many unreachable nodes may still be running guests.
   */
  liftBrake(): Promise<readonly string[] | null>;
  /** Returns why a later boot of the node may not replace the earlier boot yet, or null if it may. */
  successionRefusal(node_uuid: string, earlier: NodeMachine, later: NodeMachine): string | null;
  /** Records that a host is about to switch off. Resolves with the index of the entry. */
  leave(node_uuid: string, boot: number): Promise<number>;
  stop(): void;
}

export interface HaLoopDeps {
  readonly env: Env;
  readonly machine: Pick<Machine, 'state'>;
  readonly granter: Pick<LeaseGranter, 'bar' | 'heard' | 'live'>;
  /** Returns the fraction by which each node's clock runs too fast. See {@link ClockRates.off}. */
  clocksOff(): ReadonlyMap<string, number>;
  /** The Raft member ID of this node, which is the leader. */
  readonly self_member: number;
  readonly self_boot: number;
  /** Returns the member IDs of the Raft voters, or null during a change of voters. */
  voters(): readonly number[] | null;
  votesAlone(): boolean;
  readonly term: number;
  /** When this leader applied the first Raft entry of its term. */
  readonly since_ms: number;
  /**
   * Earlier leaders granted no lease renewal that was sent after this time. See
   * {@link HaView.earlier_grants_ms}.
   */
  readonly earlier_grants_ms?: number | undefined;
  propose(command: Command): Promise<{ index: number; value: unknown }>;
  /** Asks an out-of-band program whether another host has power. The call has a timeout. */
  isPowered(program: string, node: string): Promise<boolean>;
  /**
   * Switches another host off through an out-of-band program, with a timeout. Rejects if the program fails.
   */
  powerOff(program: string, node: string, confirm: () => void): Promise<void>;
  /**
   * Is called in each pass while a node is unreachable, because its failover timeout can pass without any
   * other event.
   */
  onSilence?(): void;
  /**
   * Is called for each lease renewal that is refused because the node now runs on another machine, and its
   * former machine is not confirmed to be off.
   */
  onUnconfirmed?(node_uuid: string): void;
  /** Whether many nodes lack CPU time. Without this function, the cluster is never considered overloaded. */
  isOverloaded?(): boolean;
  /** Orders the starts of guests after the whole cluster was down. If it is absent, no guest waits. */
  readonly cold_start?: ColdStartDeps;
}

const tick_ms = 250;

export function createHaLoop(deps: HaLoopDeps): HaLoop {
  const { env, granter, self_member, since_ms, clocksOff } = deps;
  const { state } = deps.machine;
  const task = startTask(env, 'ha', {
    every_ms: tick_ms,
    on_failure: ['error', 'the HA loop failed'],
    run: pass,
  });
  const { signal } = task;
  let memory: HaMemory = no_memory;
  let sightings: ReadonlyMap<string, Sighting> = new Map();
  const ports: HaPorts = {
    env,
    state,
    propose: (command) => deps.propose(command),
    stopped: () => signal.aborted,
  };
  const jobs = createRepairJobs(ports, deps.term);
  const cold_start = deps.cold_start && createColdStartWatch(ports, deps.cold_start);
  const admit = createRepairWaves();
  const { act, holdEnded } = createActions(ports, granter, jobs);
  const power = createPowerWatch({ now_ms: env.now_ms, log: env.log, isPowered: deps.isPowered });
  const waiting_boots_ms = new Map<string, number>();
  const view = createLeaderView({
    waiting_boots_ms,
    env,
    state,
    granter,
    self_member,
    since_ms,
    earlier_grants_ms: deps.earlier_grants_ms,
    clocksOff,
    powerProofs: () => power.proofs(),
    attempts: jobs.attempts,
  });
  const power_off = createPowerOff({
    now_ms: env.now_ms,
    wall_s: env.wall_s,
    log: env.log,
    nodes: () => state.list('nodes'),
    propose: deps.propose,
    powerOff: deps.powerOff,
    wanted() {
      const cluster = state.get('cluster', 'cluster');
      if (signal.aborted || (cluster?.ha.power_off !== 'yes' && cluster?.ha.power_off_hung !== 'yes'))
        return [];
      const seen = view.world(cluster);
      const world = { ...seen, memory: observe(memory, seen) };
      return [
        ...nodesToPowerOff(world, view.silentNodes(cluster)),
        ...hungHostsToPowerOff(world, deps.voters()),
      ];
    },
    ran: (node_uuid) => power.askSoon(node_uuid),
  });
  const awaitsPeer = (): boolean => awaited().length > 0;
  const recordHeartbeats = createHeartbeatRecorder(ports, {
    since_ms,
    heard: () => granter.heard(),
    awaitsPeer,
  });
  const armWhenDue = createDisarmTimer(ports);
  const handleReturned = createReturnHandler(ports);
  const handleDegraded = createDegradedHandler(ports);
  const noteNodes = createNodeNotes((command) => attemptCommand(ports, 'node conditions', command));

  function awaited(): readonly Node[] {
    const cluster = state.get('cluster', 'cluster');
    return cluster && deps.votesAlone() ? awaitedPeers(view.nodes(cluster), deps.self_boot) : [];
  }

  async function rearmWithQuorum(cluster: Cluster): Promise<void> {
    if (state.get('meta', meta_key)?.shutdown_disarm === undefined) return;
    const voters = deps.voters();
    const quorum = voters && quorumOf(view.nodes(cluster), voters, granter.live());
    if (quorum === null || endsQuorum(state, quorum)) return;
    await attemptCommand(ports, 'arming', { type: 'shutdown-rearm', time: env.wall_s(), quorum });
  }

  async function leave(uuid: string, boot: number): Promise<number> {
    const [seen, voters] = [view.nodes(clusterOf(state)), deps.voters()];
    // The caller retries a request that is refused with the code `busy`.
    if (voters === null || !knowsAllNodes(seen))
      throw Object.assign(new Error('the leader does not know the voters yet'), { code: 'busy' });
    const facts = {
      quorum: quorumOf(seen, voters, granter.live()),
      disarm: nodesToDisarm(seen, granter.live()),
    };
    const command = {
      type: 'node-leaving',
      time: env.wall_s(),
      uuid,
      boot,
      id: env.uuid(),
      ...facts,
    } as const;
    return (await deps.propose(command)).index;
  }

  const hasMoved = ({ instances }: HaWorld, uuid: string): boolean =>
    byUuid(instances, uuid)?.owner.epoch !== state.get('instances', uuid)?.owner.epoch;

  /** All steps see the cluster as it was when the pass began. */
  function* plan(
    known: HaWorld,
    waiting: readonly string[],
  ): Steps<{ seen: HaWorld; actions: readonly HaAction[] }> {
    const observed = { ...known, memory };
    sightings = yield* noteSightings({ ...observed, sightings });
    jobs.review({ ...known, sightings });
    yield 0;
    const seen = { ...observed, sightings, attempts: jobs.attempts(), busy: new Set(waiting) };
    return { seen: { ...seen, state }, actions: yield* decideRepairs(seen) };
  }

  async function pass(): Promise<void> {
    const waiting = cold_start?.isActive() ? await cold_start.look() : [];
    await recordHeartbeats();
    await armWhenDue();
    const cluster = state.get('cluster', 'cluster');
    if (!cluster) return;
    await rearmWithQuorum(cluster);
    const silent = view.silentNodes(cluster);
    power.look(silent);
    if (silent.length > 0) deps.onSilence?.();
    const pace = ownPace(env);
    const known = view.world(cluster);
    memory = observe(memory, known);
    const perform = (action: HaAction): Promise<void> => attempt(ports, action.type, () => act(action));
    if (signal.aborted) return;
    // These actions start together, so that each lost node is barred from new leases in the same event-loop
    // turn in which it was judged lost. Otherwise it could renew its lease in between.
    const judged = decideHealth({ ...known, memory }).map(perform);
    const { seen, actions } = await runPinned(known, (pinned) => plan(pinned, waiting), pace);
    power_off.look();
    if (!actions.some((action) => action.type === 'hold')) holdEnded();
    if (signal.aborted) return;
    await Promise.all([...judged, ...actions.filter((action) => !('instance' in action)).map(perform)]);
    if (signal.aborted) return;
    // During the wait above, another job may have moved an instance, which makes its repair obsolete.
    const wanted = actions
      .filter((action) => 'instance' in action)
      .filter(({ instance }) => !hasMoved(seen, instance));
    const admitted = admit(wanted.length, {
      now_ms: env.now_ms(),
      nodes: seen.nodes.length,
      ha: cluster.ha,
      is_overloaded: deps.isOverloaded?.() === true,
    });
    // Only a limited number of repairs may begin. Those that keep failing go last, or they would crowd out
    // the others.
    const failures = ({ instance, cause }: (typeof wanted)[number]): number => {
      const last = seen.attempts.get(attemptKey(instance, cause));
      return last?.state === 'failed' ? last.count : 0;
    };
    if (admitted < wanted.length) wanted.sort((a, b) => failures(a) - failures(b));
    await Promise.all(wanted.slice(0, admitted).map(perform));
    await handleReturned(seen);
    await handleDegraded(seen);
    if (!signal.aborted) noteNodes(seen);
  }

  task.wake();

  return {
    confirmationRefusal(node) {
      const cluster = state.get('cluster', 'cluster');
      return cluster ? confirmationRefusal(view.nodes(cluster), node) : 'there is no cluster';
    },
    evidence(node_uuid, instance_uuid) {
      const cluster = state.get('cluster', 'cluster');
      if (!cluster) return null;
      const instance = instance_uuid === undefined ? undefined : state.get('instances', instance_uuid);
      return instance?.owner.node === node_uuid
        ? evidenceOn(view.nodes(cluster), instance)
        : evidenceFor(view.nodes(cluster), node_uuid);
    },
    successionRefusal(uuid, earlier, later) {
      const match = matchMachines(() => state.list('nodes'), uuid, earlier, later);
      if (match === 'same-boot' || match === 'same-machine') return null;
      const refusal = successionRefusal(view.nodes(clusterOf(state)), state.get('nodes', uuid)!, match);
      if (match === 'unproven' && refusal !== null) waiting_boots_ms.set(uuid, env.now_ms());
      else waiting_boots_ms.delete(uuid);
      if (match === 'other-machine' && refusal !== null) deps.onUnconfirmed?.(uuid);
      return refusal;
    },
    explain(uuid) {
      const instance = state.get('instances', uuid);
      const subject = instance && subjectOf({ ...view.world(clusterOf(state)), memory, sightings }, instance);
      return subject ? explainRepair(subject) : [];
    },
    awaitsPeer,
    leave,
    held() {
      const cluster = state.get('cluster', 'cluster');
      const peers = awaited();
      // Every read request calls this, so the usual case returns without building a view.
      if (!cluster || (!memory.storm.on && peers.length === 0)) return '';
      return heldText(view.nodes(cluster), peers);
    },
    async liftBrake() {
      const cluster = state.get('cluster', 'cluster');
      if (!cluster || !memory.storm.on) return null;
      const losses = lossesToLift(view.world(cluster));
      if (typeof losses === 'string') throw new CommandRefused('denied', losses);
      // These actions start together, so that no node can renew its lease between being judged lost and being
      // barred.
      await Promise.all(losses.map(act));
      memory = { ...memory, storm: no_memory.storm };
      const lost = losses.map(({ node }) => nodeName(state, node)).sort();
      env.log('warn', 'an operator resumed automatic failover', { lost });
      return lost;
    },
    stop: task.stop,
  };
}
