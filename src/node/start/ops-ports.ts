/**
 * Implements the interface through which the leader's job engine reaches the state, Raft, placement and the
 * nodes. It is created for one term.
 */

import type { State } from '../../config/api.ts';
import type { ApplyResult, Command } from '../../config/commands.ts';
import { answersOfOldHost } from '../../config/copies/questions.ts';
import { haParams } from '../../config/ha/ha-settings.ts';
import type { Evidence } from '../../config/model.ts';
import { encodeCommand } from '../../config/store/codec.ts';
import type { ReplicaApi } from '../../consensus/api.ts';
import { infoOf } from '../../errors/error-info.ts';
import {
  createPlacementQueue,
  type PlacementEngine,
  supposedPlacement,
} from '../../ops/planning/placement-queue.ts';
import { type LiveNode, NodeCallError, type OpsPorts } from '../../ops/types.ts';
import type { NodeVerifyReport } from '../../ops/verbs/host-verbs.ts';
import { type VerbName, verbTraits } from '../../ops/verbs/node-verbs.ts';
import { backoffDelay } from '../../runtime/backoff.ts';
import type { Env } from '../../runtime/env.ts';
import { sleep } from '../../runtime/sleep.ts';
import { startTask } from '../../runtime/task.ts';
import { ownPace, runPinned } from '../base/api/paced.ts';
import type { Mesh } from '../base/typed-mesh.ts';
import { forecastFailures } from '../cluster/ha/what-if.ts';
import { nodeAsker } from '../cluster/leader/ask-node.ts';
import { CommandRefused } from '../cluster/leader/command-refused.ts';
import type { SharedFacts } from '../services/health/shared-facts.ts';
import { measuredLoad, periodLoads } from '../services/monitor/measured-load.ts';
import { verifyCluster } from '../services/problems/verify-view.ts';
import { surveyProviders } from '../services/query/fields/provider-fields.ts';
import { answerJob } from '../services/query/for-jobs.ts';
import { surveyOs } from '../services/query/os-survey.ts';

/**
 * The timeout for asking a node about its guests' firewall rules. The job holds its locks meanwhile, so this
 * is well below the failover timeout.
 */
const filters_timeout_ms = 3_000;

/** Proposes a command, waits until it is applied on this node, and turns a refusal into an error. */
export async function proposeCommand(
  replica: Pick<ReplicaApi, 'propose'>,
  command: Command,
): Promise<{ index: number; value: unknown }> {
  const { index, result } = await replica.propose(encodeCommand(command));
  const applied = result as ApplyResult;
  if (!applied.ok) throw new CommandRefused(applied.error.code, applied.error.message, infoOf(applied.error));
  return { index, value: applied.value };
}

/**
 * The default timeout of one call of a verb (a job step) on a node. A retry with the same key joins the step
 * if it is still running.
 */
const default_attempt_minutes = 2;
/**
 * The error codes after which a call is retried. `closed` means that the node's agent is restarting. The step
 * then continues, or runs again under the same key.
 */
const retry_codes = new Set(['unreachable', 'broken', 'timeout', 'busy', 'remote-busy', 'closed']);
/** How often a waiting call checks whether there is evidence (proof) that its node is lost. */
const evidence_every_ms = 1_000;
/** The leader records a node's new boot in the Raft log soon after its first heartbeat. */
const boot_record_timeout_ms = 5_000;
const boot_record_every_ms = 100;

/** A host with several directories that hang needs half a minute for each. */
const verify_timeout_ms = 300_000;

export interface OpsPortsDeps {
  readonly env: Env;
  readonly state: State;
  readonly replica: ReplicaApi;
  readonly mesh: Pick<Mesh, 'call'>;
  readonly term: number;
  readonly placement: PlacementEngine;
  live(node_uuid: string): LiveNode | undefined;
  evidence(node_uuid: string, instance_uuid?: string): Evidence | null;
  barLease(node_uuid: string): () => void;
  /** Returns why automatic failover is on hold, or ''. */
  held(): string;
  sharedFacts(): Promise<SharedFacts>;
  /**
   * Notifies a member of its removal. Resolves when it has received the notice or the attempts have timed
   * out, and never rejects.
   */
  memberRemoved(member: number): Promise<void>;
}

export function createOpsPorts(deps: OpsPortsDeps): OpsPorts {
  const { env, state, replica, mesh } = deps;

  const placement = createPlacementQueue({ state, engine: deps.placement, live: deps.live });

  function liveNodes(): ReadonlyMap<string, LiveNode> {
    const live = new Map<string, LiveNode>();
    for (const { uuid } of state.list('nodes')) {
      const report = deps.live(uuid);
      if (report) live.set(uuid, report);
    }
    return live;
  }

  /**
   * Aborts `lost` when there is evidence that the node is lost. A node that hangs never answers, so nothing
   * else would end the wait early.
   */
  function watchEvidence(node_uuid: string, lost: AbortController): () => void {
    return startTask(env, null, {
      every_ms: evidence_every_ms,
      run() {
        if (deps.evidence(node_uuid) !== null) lost.abort();
      },
    }).stop;
  }

  /**
   * Until a new boot is recorded, it is evidence that the node is lost. That must not fail a call, because
   * an earlier attempt may have reached the new boot, which then runs the step.
   */
  async function awaitBootRecord(node_uuid: string, signal: AbortSignal): Promise<void> {
    const until_ms = env.now_ms() + boot_record_timeout_ms;
    while (deps.evidence(node_uuid)?.kind === 'boot' && !signal.aborted && env.now_ms() < until_ms)
      await sleep(env, boot_record_every_ms, signal);
  }

  /**
   * Repeats a call that got no answer, until the node is lost.
   *
   * @throws NodeCallError
   */
  async function untilAnswered<T>(
    node_uuid: string,
    verb: VerbName | 'ping',
    signal: AbortSignal,
    send: (member: number, options: { timeout_ms: number; signal: AbortSignal }) => Promise<T>,
  ): Promise<T> {
    const minutes = verb === 'ping' ? undefined : verbTraits(verb).attempt_minutes;
    for (let attempt = 0; ; attempt += 1) {
      if (deps.evidence(node_uuid)?.kind === 'boot') await awaitBootRecord(node_uuid, signal);
      if (signal.aborted) throw new NodeCallError('canceled', 'canceled');
      const node = state.get('nodes', node_uuid);
      if (!node) throw new NodeCallError('node-lost', `node ${node_uuid} is no longer in the cluster`);
      const lost = deps.evidence(node_uuid);
      if (lost) throw new NodeCallError('node-lost', lost.text);
      const found_lost = new AbortController();
      const unwatch = watchEvidence(node_uuid, found_lost);
      try {
        return await send(node.member, {
          timeout_ms: (minutes ?? default_attempt_minutes) * 60_000,
          // Aborting only ends the wait. The work on the node is controlled by its step in the Raft log
          // (steps/step-server.ts).
          signal: AbortSignal.any([signal, found_lost.signal]),
        });
      } catch (error) {
        const { code = '', message } = error as Error & { code?: string };
        if (code === 'failed' || code === 'refused') throw new NodeCallError(code, message, infoOf(error));
        if (signal.aborted) throw new NodeCallError('canceled', 'canceled');
        if (found_lost.signal.aborted) continue;
        if (!retry_codes.has(code)) throw new NodeCallError('failed', message, infoOf(error));
        env.log('debug', 'retrying a node call', { node: node.name, verb, code, attempt });
      } finally {
        unwatch();
      }
      await sleep(env, backoffDelay(20, 1000, attempt) * (0.5 + env.random()), signal);
    }
  }

  /**
   * A node is not declared lost while HA is disarmed or failovers are held, so this does not wait for that.
   * @throws NodeCallError
   */
  async function verifyNode(node_uuid: string, signal: AbortSignal): Promise<NodeVerifyReport> {
    const given_up = new AbortController();
    const began_ms = env.now_ms();
    const watch = startTask(env, null, {
      every_ms: evidence_every_ms,
      run() {
        if ((deps.live(node_uuid)?.age_ms ?? 0) > haParams(state).lease_ms)
          given_up.abort('no recent heartbeat');
        if (env.now_ms() - began_ms > verify_timeout_ms)
          given_up.abort(`no answer within ${verify_timeout_ms / 1000} s`);
      },
    });
    try {
      return await untilAnswered(
        node_uuid,
        'node.verify',
        AbortSignal.any([signal, given_up.signal]),
        (member, options) => mesh.call(member, 'node.verify', { index: state.index }, options),
      );
    } catch (error) {
      if (signal.aborted || !given_up.signal.aborted) throw error;
      throw new NodeCallError('failed', String(given_up.signal.reason));
    } finally {
      watch.stop();
    }
  }

  return {
    state,
    propose: (command) => proposeCommand(replica, command),
    call: (node_uuid, key, index, verb, args, onNote, signal) =>
      untilAnswered(node_uuid, verb, signal, (member, options) =>
        mesh.call(member, 'node.call', { key, term: deps.term, index, verb, args }, { ...options, onNote }),
      ),
    verifyNode,
    observe: (node_uuid, question, signal) =>
      untilAnswered(node_uuid, 'ping', signal, (member, options) =>
        mesh
          .call(member, 'copies.observe', question, options)
          .catch(
            (error: unknown) => answersOfOldHost(state, node_uuid, question, error) ?? Promise.reject(error),
          ),
      ),
    async ping(node_uuid, signal) {
      // `member.peers` serves as the ping, because older releases have it too and it answers from memory.
      await untilAnswered(node_uuid, 'ping', signal, (member, options) =>
        mesh.call(member, 'member.peers', { index: state.index }, options),
      );
    },
    async filterProblems(node_uuid) {
      const node = state.get('nodes', node_uuid);
      if (node === undefined) return [];
      const problems = await mesh
        .call(node.member, 'firewall.enforced', { index: state.index }, { timeout_ms: filters_timeout_ms })
        .then(
          ({ nics }) => nics.flatMap(({ problem }) => problem ?? []),
          (error: Error) => [error.message],
        );
      return problems.map((text) => `node ${node.name}: ${text}`);
    },
    placement,
    supposePlacement: supposedPlacement(deps.placement),
    askNode: nodeAsker(state, mesh, env.now_ms),
    forecast(uuids) {
      const { leader, configuration } = replica.status();
      const view = { state, live: liveNodes(), leader, voters: configuration.voters, wall_s: env.wall_s() };
      const nodes = uuids.flatMap((uuid) => state.get('nodes', uuid) ?? []);
      return forecastFailures(view, nodes, (asks) => placement.report({ type: 'failovers', asks }));
    },
    async problems(ask) {
      const shared = ask.scope === 'configuration' ? {} : await deps.sharedFacts();
      const { leader, configuration } = replica.status();
      const view = { state, live: liveNodes(), leader, voters: configuration.voters, wall_s: env.wall_s() };
      const known = { ...view, ...shared, held: deps.held() };
      return await runPinned(known, (pinned) => verifyCluster(pinned, ask), ownPace(env));
    },
    measuredLoad: () => measuredLoad(deps),
    periodLoads: () => periodLoads(deps),
    async query(question) {
      const { leader, configuration } = replica.status();
      const live = liveNodes();
      const world = { state, live, leader, voters: configuration.voters, wall_s: env.wall_s(), ganeti: true };
      if ('filter' in question && question.what === 'extstorage')
        return answerJob({ ...world, providers: await surveyProviders(deps, world) }, question);
      const of_os = 'filter' in question && question.what === 'os';
      return answerJob(of_os ? { ...world, definitions: await surveyOs(deps, world) } : world, question);
    },
    live: deps.live,
    evidence: deps.evidence,
    barLease: deps.barLease,
    async removeMember(member) {
      const { configuration } = replica.status();
      if (configuration.voters.includes(member) || configuration.learners.includes(member)) {
        await replica.changeMembers([{ type: 'remove', id: member }]);
      }
      // Notify the member before the node's removal is recorded. Afterwards it can no longer be called, and a
      // later leader has no reason to try.
      await deps.memberRemoved(member);
    },
    voters() {
      const { voters, voters_outgoing } = replica.status().configuration;
      return [...new Set([...voters, ...voters_outgoing])];
    },
    leader() {
      const { leader } = replica.status();
      return state.list('nodes').find((node) => node.member === leader)?.uuid ?? '';
    },
    now_ms: env.now_ms,
    wall_s: env.wall_s,
    after: env.after,
    tasks: env.tasks,
    uuid: env.uuid,
    random: env.random,
    log: env.log,
  };
}
