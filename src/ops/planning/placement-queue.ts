/**
 * The queue through which all jobs on the leader get their nodes. It serves one request at a time. Each
 * request sees all earlier choices: those that are recorded in the state, and those that this leader has not
 * recorded yet.
 *
 * The {@link PlacementEngine} decides where the search runs: directly in tests and simulations, and on a
 * worker thread in an agent. Whether a single node has enough memory needs no search, and is answered here.
 */

import type { StateView } from '../../config/api.ts';
import { jobKey, stepKey } from '../../config/keys.ts';
import { answerAsk } from '../../placement/answer-ask.ts';
import type {
  NodeRefusal,
  PlacementAnswer,
  PlacementAsk,
  PlacementView,
} from '../../placement/placement-ask.ts';
import { makeReport, type Report, type ReportOf } from '../../placement/reports.ts';
import { joinView, type ViewInParts } from '../../placement/view-parts.ts';
import { createQueue } from '../../runtime/turns.ts';
import type { Choice, ChoiceOf, PlacementQueue, PoolClaim } from '../placement-types.ts';
import { type LiveNode, OpError, type SupposePlacement } from '../types.ts';
import { plan_step, recordedChoices } from './choices.ts';
import { createScope } from './placement-scope.ts';
import { createPlacementViewer } from './placement-view.ts';
import { allClaims, type SpaceCheck, whyNoSpace } from './pool-claims.ts';
import { forHtools } from './pool-view.ts';

/** Runs placement searches. It changes no state. */
export interface PlacementEngine {
  /** Rejects with the cause if it cannot compute an answer. */
  answer(view: ViewInParts, ask: PlacementAsk): Promise<PlacementAnswer>;
  /** Computes a report. It may take long, and does not block `answer` meanwhile. */
  report<R extends Report>(view: PlacementView, ask: R): Promise<ReportOf<R>>;
}

/** An engine that computes on the calling thread, for tests and simulations. */
export const direct_placement: PlacementEngine = {
  answer: (view, ask) => {
    try {
      return Promise.resolve(answerAsk(joinView(view), ask));
    } catch (error) {
      return Promise.reject(error);
    }
  },
  report: async (view, ask) => makeReport(view, ask),
};

export interface PlacementQueueDeps {
  readonly state: StateView;
  readonly engine: PlacementEngine;
  live(node_uuid: string): LiveNode | undefined;
  /** Returns space that counts as taken, although no job has claimed it. */
  claims?(): readonly PoolClaim[];
}

/** Limits the length of the queue. Further requests are refused, because they would wait too long. */
export const most_waiting = 200;

export const supposedPlacement =
  (engine: PlacementEngine): SupposePlacement =>
  (state, live, claims) =>
    createPlacementQueue({ state, engine, live, claims });

export function createPlacementQueue({ state, engine, live, claims }: PlacementQueueDeps): PlacementQueue {
  const viewer = createPlacementViewer(state);
  const scopeOf = createScope(state);
  /**
   * The choices that are not recorded yet, by job ID. That key is enough because a job runs one op at a time.
   * Choices for new instances accumulate, and any other choice replaces the previous one.
   */
  const pending_choices = new Map<number, readonly [Choice, ...Choice[]]>();
  const pending_space = new Map<number, Choice>();
  const queue = createQueue();

  function choices(): readonly Choice[] {
    for (const [job, [choice]] of pending_choices) if (!isPending(state, choice)) pending_choices.delete(job);
    for (const [job, choice] of pending_space) if (!isPending(state, choice)) pending_space.delete(job);
    const supposed: Choice[] = claims ? [{ kind: 'space', job: -1, op: 0, claims: claims() }] : [];
    return [
      ...recordedChoices(state),
      ...[...pending_choices.values()].flat(),
      ...pending_space.values(),
      ...supposed,
    ];
  }

  async function serve(given: PlacementAsk, choiceOf: ChoiceOf): Promise<PlacementAnswer> {
    let answer: PlacementAnswer;
    try {
      const about = subjectOf(given);
      const others = choices().filter((choice) => choice.kind !== 'move' || choice.instance !== about);
      const refused = spaceRefusals({ state, live }, given, others);
      if (given.type === 'admit' && refused.length > 0)
        return { nodes: null, score: null, refused, unsafe: null, forced: false };
      const excluded = refused.map(({ node, text }) => [node, text] as const);
      const ask = given.type === 'allocate' ? { ...given, exclude: [...given.exclude, ...excluded] } : given;
      const only = decidingNodes(state, ask);
      // Use a temporary viewer, so that the shared viewer and the engine keep their cached rows of the whole
      // cluster.
      if (only) answer = answerAsk(createPlacementViewer(state).view(live, others, only), ask);
      else answer = await engine.answer(viewer.parts(live, others, scopeOf(ask, others)), ask);
    } catch (error) {
      throw noAnswer(error);
    }
    const [chosen, second] = answer.nodes ?? [];
    const choice = chosen === undefined ? null : choiceOf(chosen.node, second?.node);
    if (choice === null) return answer;
    const before = pending_choices.get(choice.job);
    pending_choices.set(choice.job, before && choice.kind === 'new' ? [...before, choice] : [choice]);
    return answer;
  }

  return {
    forget(job) {
      pending_choices.delete(job);
      pending_space.delete(job);
    },
    claim(choice, check) {
      check(choices().filter(({ job }) => job !== choice.job));
      pending_space.set(choice.job, choice);
    },
    async report(ask, supposed = state) {
      try {
        const own = supposed === state ? viewer : createPlacementViewer(supposed);
        const view = own.view(live, choices());
        const cluster = ask.type === 'allocator' ? forHtools(supposed, view.cluster) : view.cluster;
        return await engine.report({ ...view, cluster }, ask);
      } catch (error) {
        throw noAnswer(error);
      }
    },
    choose(ask, choiceOf) {
      if (queue.size() >= most_waiting) {
        const text = `too many jobs are waiting for placement (${queue.size()}); try again later`;
        return Promise.reject(new OpError('OpExecError', text, 'temp_insufficient_resources'));
      }
      return queue.take(() => serve(ask, choiceOf));
    },
  };
}

/**
 * Checks the space for a new instance where the search does not: in shared pools, and in the named pools of
 * nodes that the user has chosen.
 */
function spaceRefusals(
  { state, live }: Pick<SpaceCheck, 'state' | 'live'>,
  ask: PlacementAsk,
  choices: readonly Choice[],
): readonly NodeRefusal[] {
  if (ask.type === 'relocate') return [];
  const { uuid, pools, local_disk } = ask.instance;
  const searches = ask.type === 'allocate';
  if (pools === undefined || state.get('instances', uuid) || (searches && local_disk)) return [];
  const claims = allClaims(
    state,
    choices.filter((one) => one.kind !== 'new' || one.instance.uuid !== uuid),
  );
  const check: SpaceCheck = { state, live, claims, isChecked: ({ is_named }) => searches || is_named };
  return state.list('nodes').flatMap(({ uuid: node, name }): readonly NodeRefusal[] => {
    const text = searches || node === ask.node || node === ask.second ? whyNoSpace(check, node, pools) : null;
    return text === null ? [] : [{ node, name, code: 'disk', text }];
  });
}

/**
 * Returns the UUIDs of the only nodes that the answer depends on, or null if any node may matter. Without an
 * N+1 check or a secondary replica, admitting an existing instance depends only on the memory of one node.
 * Its owner is included so that the view contains the instance.
 */
function decidingNodes(state: StateView, ask: PlacementAsk): ReadonlySet<string> | null {
  if (ask.type !== 'admit' || ask.admission !== 'off' || ask.second !== undefined) return null;
  const instance = state.get('instances', ask.instance.uuid);
  return instance ? new Set([ask.node, instance.owner.node]) : null;
}

/**
 * Returns the UUID of the instance that a request is about. Pending moves of that instance are ignored, so
 * that the request sees it on its current node.
 */
function subjectOf(ask: PlacementAsk): string | null {
  switch (ask.type) {
    case 'allocate':
      return null;
    case 'relocate':
      return ask.instance;
    case 'admit':
      return ask.instance.uuid;
    default:
      return ask satisfies never;
  }
}

function noAnswer(error: unknown): OpError {
  const why = error instanceof Error ? error.message : String(error);
  return new OpError('OpExecError', `placement failed: ${why}`, 'temp_insufficient_resources');
}

/**
 * Returns whether a choice must still be kept in memory. That is the case while its op runs and has not
 * recorded its plan, which is the op's first step. A replacement target is kept until the instance has moved
 * there.
 */
function isPending(state: StateView, choice: Choice): boolean {
  const { job, op } = choice;
  const status = state.get('jobs', jobKey(job))?.ops[op]?.status;
  if (status !== 'running' && status !== 'canceling') return false;
  if (choice.kind === 'move' && choice.again)
    return state.get('instances', choice.instance)?.owner.node !== choice.node;
  return state.get('steps', stepKey(job, op, 0))?.name !== plan_step;
}
