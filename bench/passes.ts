/**
 * Measures for how long the leader's periodic passes block its event loop in a large cluster: those of the
 * repair planner, and those of the catalogue of problems. The real code runs on a real state, without agents.
 */

import { setImmediate } from 'node:timers/promises';
import type { State } from '../src/config/api.ts';
import type { Command } from '../src/config/commands.ts';
import { ownPace, runPinned } from '../src/node/base/api/paced.ts';
import { createHaLoop } from '../src/node/cluster/ha/ha-loop.ts';
import { problemSteps } from '../src/node/services/problems/find-problems.ts';
import { factsOfLeader } from '../src/node/services/problems/leader-facts.ts';
import { createRealEnv } from '../src/runtime/real-env.ts';
import { nowMs } from './clock.ts';
import type { BenchContext, Figure } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { type Scene, type Situation, sceneOf, situations } from './passes-scene.ts';
import { median } from './stats.ts';

const usual_nodes = 200;
const instances_per_node = 20;
const longest_block_ms = 50;
/** Ten times the instances may cost this many times as much. */
const most_growth = 12;

interface Cost {
  readonly block_ms: number;
  readonly total_ms: number;
}

/** Runs `work`, and returns its whole time and its longest turn of the event loop. */
async function costOf(work: () => Promise<unknown>): Promise<Cost> {
  await setImmediate();
  let is_over = false;
  let block_ms = 0;
  const begun_ms = nowMs();
  const done = work().finally(() => {
    is_over = true;
  });
  for (let last_ms = begun_ms, is_last = false; !is_last;) {
    await setImmediate();
    is_last = is_over;
    block_ms = Math.max(block_ms, nowMs() - last_ms);
    last_ms = nowMs();
  }
  await done;
  return { block_ms, total_ms: nowMs() - begun_ms };
}

function commit(state: State, command: Command): { index: number; value: unknown } {
  const result = state.apply(state.index + 1, command);
  if (!result.ok) throw new Error(`${command.type} was refused: ${result.error.message}`);
  state.takeChanges();
  return { index: state.index, value: result.value };
}

/** Pauses within a pass take no time, so that its whole time is its cost. */
function nextTurn(_delay_ms: number, fn: () => void): () => void {
  void setImmediate().then(fn);
  return () => undefined;
}

/** Starts the leader's HA loop, and returns a function that runs its next pass. */
function plannerOf(scene: Scene): () => Promise<void> {
  const real = createRealEnv('bench', 'error');
  const refuse = () => Promise.reject(new Error('this cluster has no BMCs'));
  let next = Promise.withResolvers<() => void>();
  let is_first = true;
  return async () => {
    const due = is_first ? null : await next.promise;
    next = Promise.withResolvers();
    is_first = false;
    if (due !== null) due();
    else
      createHaLoop({
        env: {
          ...real,
          now_ms: scene.now_ms,
          // The next pass waits for the caller.
          after: (delay_ms, fn) => nextTurn(0, delay_ms === 0 ? fn : () => next.resolve(fn)),
        },
        machine: scene,
        granter: { bar: () => () => undefined, heard: scene.heard, live: scene.live },
        clocksOff: () => new Map(),
        self_member: 1,
        self_boot: 1,
        voters: () => scene.voters,
        votesAlone: () => false,
        term: 1,
        since_ms: 0,
        // Like a real entry, it is applied in a later turn.
        propose: (command) => setImmediate().then(() => commit(scene.state, command)),
        isPowered: refuse,
        powerOff: refuse,
      });
    await next.promise;
  };
}

function catalogueOf(scene: Scene): () => Promise<unknown> {
  const facts = () => factsOfLeader({ ...scene, live: scene.live(), wall_s: Date.now() / 1000 });
  return () => runPinned(facts(), problemSteps, ownPace({ now_ms: nowMs, after: nextTurn }));
}

const passes = { planner: plannerOf, catalogue: catalogueOf } as const;

/**
 * Every pass follows a change of an instance and new reports of all nodes, so that no cache hides its cost.
 */
async function measure(
  context: BenchContext,
  pass: keyof typeof passes,
  situation: Situation,
  per_node: number,
): Promise<readonly Cost[]> {
  const scene = sceneOf(context.nodes ?? usual_nodes, per_node, situation);
  const run = passes[pass](scene);
  const costs: Cost[] = [];
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    commit(scene.state, scene.advance());
    costs.push(await costOf(run));
  }
  return costs;
}

export const leader_passes: Figure = {
  name: 'passes',
  summary: `the longest block of the event loop by the planner and the catalogue of problems, with ${usual_nodes} nodes`,
  root: false,
  needs: [],
  async run(context) {
    const per_node = context.guests ?? instances_per_node;
    for (const pass of ['planner', 'catalogue'] as const)
      for (const situation of situations) {
        const name = `passes/${pass}, ${situation}`;
        // The first run lets the engine compile the code.
        await measure(context, pass, situation, per_node / 10);
        const few = await measure(context, pass, situation, per_node / 10);
        const many = await measure(context, pass, situation, per_node);
        const goal = { kind: 'below', value: longest_block_ms, worst_too: true } as const;
        const blocks = measureSeries(context, name, 'ms', goal);
        for (const { block_ms } of many) blocks.add(block_ms);
        const totalMs = (costs: readonly Cost[]): number => median(costs.map(({ total_ms }) => total_ms));
        blocks.emit(`the longest turn of each pass; a whole pass takes ${totalMs(many).toFixed(0)} ms`);
        const growth = totalMs(many) / totalMs(few);
        emitRatio(context, `${name}, 10 x instances`, growth, { kind: 'below', value: most_growth });
      }
  },
};
