/**
 * Wraps each simulator as one function that runs a seed and throws on a violation. The simulators are
 * imported on demand, so that a mutant (a deliberate bug) can be applied to the source first.
 */
import type { Turn } from '../cluster/virtual-time.ts';
import type { SimulatorName } from './mutant.ts';

/** @param nth The zero-based number of this run among the simulator's runs. */
export type Simulator = (seed: number, nth: number) => Promise<void>;

/** The virtual time with faults in each run. */
const raft_ms = 30_000;
const cluster_minutes = 5;
/** Such a run consists of little more than the drills that every run has. */
const short_minutes = 0.01;
const xen_runs = 50;
const explored_states = 60_000;

async function raft(): Promise<Simulator> {
  const { runSeed } = await import('../raft/run.ts');
  return async (seed) => {
    await runSeed(seed, { ms: raft_ms });
  };
}

async function cluster(turn: Turn, minutes: number = cluster_minutes): Promise<Simulator> {
  const { runSeed } = await import('../cluster/runs/run-seed.ts');
  return async (seed) => {
    await runSeed({ seed, nodes: null, minutes, protection_changes: false, turn });
  };
}

async function drills(turn: Turn): Promise<Simulator> {
  const { runDrills } = await import('../cluster/runs/run-drills.ts');
  return (seed) => runDrills(seed, turn);
}

async function partial(turn: Turn): Promise<Simulator> {
  const { runPartialFailures } = await import('../cluster/runs/run-partial-failures.ts');
  return (seed) => runPartialFailures(seed, turn);
}

async function shutdowns(turn: Turn): Promise<Simulator> {
  const { runShutdowns } = await import('../cluster/runs/run-shutdowns.ts');
  return (seed) => runShutdowns(seed, turn);
}

async function quotas(turn: Turn): Promise<Simulator> {
  const { runQuotas } = await import('../cluster/quotas/run-quotas.ts');
  return async (seed) => {
    await runQuotas(seed, turn);
  };
}

async function clocks(turn: Turn): Promise<Simulator> {
  const { runClocks } = await import('../cluster/runs/run-clocks.ts');
  return (seed) => runClocks(seed, turn);
}

async function sites(turn: Turn): Promise<Simulator> {
  const { runSites } = await import('../cluster/sites/run-sites.ts');
  return async (seed) => {
    await runSites(seed, turn);
  };
}

/**
 * Each run explores one of the Raft model checker's starting states (scopes), chosen by `nth`. The seed has
 * no effect on the exploration.
 */
async function explore(): Promise<Simulator> {
  const { createCore } = await import('../../src/consensus/core/core.ts');
  const exploring = await import('../explore/explore.ts');
  const { scopes } = await import('../explore/scenes.ts');
  return async (seed, nth) => {
    const scope = scopes[nth];
    if (scope === undefined) return;
    const { scene, lag } = scope;
    const found = exploring.explore({
      createCore,
      bounds: scope.bounds(2, 2),
      scene,
      lag,
      states: explored_states,
      seed,
      audits: 0,
    });
    if (found.breach !== null)
      throw new Error(`${found.breach.what}\n${scope.name}\n${found.breach.trace.join('\n')}`);
  };
}

/**
 * Each run plays one folder of sim/scenarios, chosen by `nth`. The oracles and the scenario's expectations
 * are checked, but its golden log is not.
 */
async function scenarios(turn: Turn): Promise<Simulator> {
  const { loadScenario, scenarioNames } = await import('../run-scenarios.ts');
  const { playScenario } = await import('../scenarios/play.ts');
  const names = scenarioNames();
  return async (_seed, nth) => {
    const name = names[nth];
    if (name === undefined) return;
    const { failure } = await playScenario(loadScenario(name), turn);
    if (failure !== null) throw new Error(`${failure}\nnode sim/run-scenarios.ts ${name}`);
  };
}

async function scenes(): Promise<Simulator> {
  const { playAll } = await import('./scenes.ts');
  return playAll;
}

async function rot(): Promise<Simulator> {
  const { rotOnce } = await import('./rot.ts');
  return rotOnce;
}

async function xen(turn: Turn): Promise<Simulator> {
  const { runSeed } = await import('../xen/run-seed.ts');
  // A run takes a millisecond, and some races need thousands.
  return async (seed) => {
    for (let run = 0; run < xen_runs; run += 1) await runSeed(seed + run, turn);
  };
}

/**
 * The loader of each simulator. `turn` yields to the event loop once, so that the agents' promises can run.
 */
export const simulators: Readonly<Record<SimulatorName, (turn: Turn) => Promise<Simulator>>> = {
  raft,
  scenes,
  explore,
  cluster,
  short: (turn) => cluster(turn, short_minutes),
  drills,
  shutdowns,
  partial,
  quotas,
  clocks,
  sites,
  scenarios,
  rot,
  xen,
};
