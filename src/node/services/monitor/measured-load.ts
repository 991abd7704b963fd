/** The CPU load of instances over the last ten minutes, for the balancer. */
import { OpError } from '../../../ops/types.ts';
import { load_periods, type PeriodLoads } from '../../../placement/balance/by-load.ts';
import type { PeerResult } from '../../base/peer-calls.ts';
import { askNodes, type GatherDeps } from './cluster-usage.ts';
import { fine_step_s, gridOf, type Histories } from './history.ts';
import type { LoadPart } from './usage-types.ts';

const window_s = 600;
const period_s = window_s / load_periods;
/** A period needs half of its samples. A migration or a restart of the agent loses one or two. */
const min_samples = period_s / fine_step_s / 2;

export function ownLoadParts(
  histories: Histories,
  now_s: number,
  span_s: number = window_s,
): readonly LoadPart[] {
  const grid = gridOf(span_s, now_s);
  return histories.since(now_s - span_s).flatMap((uuid) => {
    const values = (histories.read(uuid, grid)?.['cpu_cores'] ?? []).filter((value) => value !== null);
    return values.length === 0
      ? []
      : [[uuid, values.reduce((sum, value) => sum + value), values.length] as const];
  });
}

export function ownPeriodParts(histories: Histories, now_s: number): readonly (readonly LoadPart[])[] {
  return Array.from({ length: load_periods }, (_, period) =>
    ownLoadParts(histories, now_s - window_s + (period + 1) * period_s, period_s),
  );
}

/**
 * Returns the mean load of each instance that has at least `needed` samples. An instance that has migrated
 * has one part from each of its nodes.
 */
export function meanLoads(parts: readonly LoadPart[], needed = 1): ReadonlyMap<string, number> {
  const means = new Map<string, number>();
  for (const [uuid, own] of Map.groupBy(parts, ([uuid]) => uuid)) {
    const samples = own.reduce((all, [, , count]) => all + count, 0);
    if (samples >= needed) means.set(uuid, own.reduce((all, [, sum]) => all + sum, 0) / samples);
  }
  return means;
}

type LoadDeps = Pick<GatherDeps, 'mesh' | 'state'>;

async function askForLoad<M extends 'usage.load' | 'usage.load-periods'>(
  deps: LoadDeps,
  method: M,
): Promise<readonly PeerResult<M>[]> {
  const instances = deps.state.list('instances');
  const busy = new Set(
    instances.flatMap(({ admin_state, owner }) => (admin_state === 'up' ? [owner.node] : [])),
  );
  const nodes = deps.state.list('nodes').filter(({ offline }) => !offline);
  const { answers, unreachable } = await askNodes(deps, nodes, method, {});
  const missing = nodes.filter(({ name, uuid }) => busy.has(uuid) && unreachable.includes(name));
  if (missing.length > 0) {
    const names = missing.map(({ name }) => name).join(', ');
    throw new OpError(
      'OpPrereqError',
      `the measured load is unknown, because these nodes do not report it: ${names}`,
      'wrong_state',
    );
  }
  return answers.map(([, answer]) => answer);
}

/** @throws OpError if a node with running instances does not answer */
export async function periodLoads(deps: LoadDeps): Promise<PeriodLoads> {
  const answers = await askForLoad(deps, 'usage.load-periods');
  const periods = Array.from({ length: load_periods }, (_, period) =>
    meanLoads(
      answers.flatMap((parts) => parts[period] ?? []),
      min_samples,
    ),
  );
  return Object.fromEntries(
    deps.state.list('instances').flatMap(({ uuid }) => {
      const load = periods.map((means) => means.get(uuid));
      return load.every((cores) => cores !== undefined) ? [[uuid, load]] : [];
    }),
  );
}

/**
 * The number of CPUs that each instance keeps busy, by UUID. A running instance without samples is left out.
 * @throws OpError if a node with running instances does not answer
 */
export async function measuredLoad(deps: LoadDeps): Promise<Readonly<Record<string, number>>> {
  const means = meanLoads((await askForLoad(deps, 'usage.load')).flat());
  return Object.fromEntries(
    deps.state.list('instances').flatMap(({ uuid, admin_state }) => {
      const load = admin_state === 'up' ? means.get(uuid) : 0;
      return load === undefined ? [] : [[uuid, load]];
    }),
  );
}
