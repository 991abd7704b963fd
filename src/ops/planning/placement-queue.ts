/**
 * The one queue at which a leader's jobs are given nodes. One request at a time, each on a view that has
 * every choice made before it: those that the state records, and those of this leader that are still on their
 * way there.
 *
 * Where the search itself runs is the {@link PlacementEngine}'s affair: at once in tests and simulations, on
 * a worker thread in an agent. Whether one node has the memory is no search, and is answered here.
 */
import type { StateView } from '../../config/api.ts';
import { usesNodeSpace } from '../../config/disk-templates.ts';
import { jobKey, stepKey } from '../../config/keys.ts';
import { answerAsk } from '../../placement/answer-ask.ts';
import type { PlacementAnswer, PlacementAsk, PlacementView } from '../../placement/placement-ask.ts';
import { makeReport, type Report, type ReportOf } from '../../placement/reports.ts';
import { joinView, type ViewInParts } from '../../placement/view-parts.ts';
import { createQueue } from '../../runtime/turns.ts';
import type { Choice, ChoiceOf, PlacementQueue } from '../placement-types.ts';
import { type LiveNode, OpError } from '../types.ts';
import { plan_step, recordedChoices } from './choices.ts';
import { createScope } from './placement-scope.ts';
import { createPlacementViewer } from './placement-view.ts';
import { mainLocalTemplate, reportsFor, reportsForInstance } from './pool-space.ts';
import { withoutFullPools } from './shared-pools.ts';

/** Searches; changes nothing. */
export interface PlacementEngine {
  /** Rejects when there is no answer, with what the matter is. */
  answer(view: ViewInParts, ask: PlacementAsk): Promise<PlacementAnswer>;
  /** Takes as long as it takes, and holds up no choice meanwhile. */
  report<R extends Report>(view: PlacementView, ask: R): Promise<ReportOf<R>>;
}

/** On the spot: for tests and simulations. */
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
}

/** More would wait for longer than a job should. */
export const most_waiting = 200;

export function createPlacementQueue({ state, engine, live }: PlacementQueueDeps): PlacementQueue {
  const viewer = createPlacementViewer(state);
  const scopeOf = createScope(state);
  /** By job: it runs one op at a time. New instances add up; any other choice replaces the one before. */
  const on_their_way = new Map<number, readonly [Choice, ...Choice[]]>();
  const queue = createQueue();

  function choices(): readonly Choice[] {
    for (const [job, [choice]] of on_their_way) if (!isOnItsWay(state, choice)) on_their_way.delete(job);
    return [...recordedChoices(state), ...[...on_their_way.values()].flat()];
  }

  async function serve(ask: PlacementAsk, choiceOf: ChoiceOf): Promise<PlacementAnswer> {
    let answer: PlacementAnswer;
    try {
      const about = subjectOf(ask);
      const others = choices().filter((choice) => choice.kind !== 'move' || choice.instance !== about);
      const only = decidingNodes(state, ask);
      const reports = reportsForInstance(state, live, {
        ...(ask.type === 'relocate' ? { uuid: ask.instance } : ask.instance),
        template: templateOfAsk(state, ask),
      });
      // A viewer of its own: the other one and the engine keep their rows of the whole cluster.
      if (only) answer = answerAsk(createPlacementViewer(state).view(reports, others, only), ask);
      else answer = await engine.answer(viewer.parts(reports, others, scopeOf(ask, others)), ask);
    } catch (error) {
      throw noAnswer(error);
    }
    const [chosen, second] = answer.nodes ?? [];
    const choice = chosen === undefined ? null : choiceOf(chosen.node, second?.node);
    if (choice === null) return answer;
    const before = on_their_way.get(choice.job);
    on_their_way.set(choice.job, before && choice.kind === 'new' ? [...before, choice] : [choice]);
    return answer;
  }

  return {
    forget: (job) => void on_their_way.delete(job),
    async report(ask, supposed = state) {
      try {
        const reports = reportsFor(live, mainLocalTemplate(state.get('cluster', 'cluster')));
        const own = supposed === state ? viewer : createPlacementViewer(supposed);
        return await engine.report(own.view(reports, choices()), ask);
      } catch (error) {
        throw noAnswer(error);
      }
    },
    choose(ask, choiceOf) {
      if (queue.size() >= most_waiting) {
        const text = `too many jobs are waiting for placement (${queue.size()}); try again later`;
        return Promise.reject(new OpError('OpExecError', text, 'temp_insufficient_resources'));
      }
      return queue.take(() => serve(withoutFullPools(state, live, ask), choiceOf));
    },
  };
}

/** The template whose pool the answer depends on. */
function templateOfAsk(state: StateView, ask: PlacementAsk): string {
  const template =
    ask.type === 'relocate' ? state.get('instances', ask.instance)?.disk_template : ask.instance.template;
  return template !== undefined && usesNodeSpace(template)
    ? template
    : mainLocalTemplate(state.get('cluster', 'cluster'));
}

/**
 * uuids of the only nodes that the answer depends on; null: any may count. Without N+1 and a second copy, all
 * that is asked for an instance that exists is the memory of one node; on its owner it is seen to exist.
 */
function decidingNodes(state: StateView, ask: PlacementAsk): ReadonlySet<string> | null {
  if (ask.type !== 'admit' || ask.admission !== 'off' || ask.second !== undefined) return null;
  const instance = state.get('instances', ask.instance.uuid);
  return instance ? new Set([ask.node, instance.owner.node]) : null;
}

/** The instance that is asked about is where it is, wherever another job has it go later. */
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

/** Its op runs, and has not recorded its plan: the first thing that ops which choose do. */
function isOnItsWay(state: StateView, choice: Choice): boolean {
  const { job, op } = choice;
  const status = state.get('jobs', jobKey(job))?.ops[op]?.status;
  if (status !== 'running' && status !== 'canceling') return false;
  if (choice.kind === 'move' && choice.again)
    return state.get('instances', choice.instance)?.owner.node !== choice.node;
  return state.get('steps', stepKey(job, op, 0))?.name !== plan_step;
}
