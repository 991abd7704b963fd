/** The CPU load of instances over the last ten minutes, for the balancer. */
import { OpError } from '../../../ops/types.ts';
import { askNodes, type GatherDeps } from './cluster-usage.ts';
import { gridOf, type Histories } from './history.ts';
import type { LoadPart } from './usage-types.ts';

const window_s = 600;

export function ownLoadParts(histories: Histories, now_s: number): readonly LoadPart[] {
  const grid = gridOf(window_s, now_s);
  return histories.since(now_s - window_s).flatMap((uuid) => {
    const values = (histories.read(uuid, grid)?.['cpu_cores'] ?? []).filter((value) => value !== null);
    return values.length === 0
      ? []
      : [[uuid, values.reduce((sum, value) => sum + value), values.length] as const];
  });
}

/**
 * Returns the mean load of each instance. An instance that has migrated has one part from each of its nodes.
 */
export function meanLoads(parts: readonly LoadPart[]): ReadonlyMap<string, number> {
  const mean = (own: readonly LoadPart[]): number =>
    own.reduce((all, [, sum]) => all + sum, 0) / own.reduce((all, [, , count]) => all + count, 0);
  return new Map([...Map.groupBy(parts, ([uuid]) => uuid)].map(([uuid, own]) => [uuid, mean(own)]));
}

/**
 * The number of CPUs that each instance keeps busy, by UUID. A running instance without samples is left out.
 * @throws OpError if a node with running instances does not answer
 */
export async function measuredLoad(
  deps: Pick<GatherDeps, 'mesh' | 'state'>,
): Promise<Readonly<Record<string, number>>> {
  const instances = deps.state.list('instances');
  const busy = new Set(
    instances.flatMap(({ admin_state, owner }) => (admin_state === 'up' ? [owner.node] : [])),
  );
  const nodes = deps.state.list('nodes').filter(({ offline }) => !offline);
  const { answers, unreachable } = await askNodes(deps, nodes, 'usage.load', {});
  const missing = nodes.filter(({ name, uuid }) => busy.has(uuid) && unreachable.includes(name));
  if (missing.length > 0) {
    const names = missing.map(({ name }) => name).join(', ');
    throw new OpError(
      'OpPrereqError',
      `the measured load is unknown, because these nodes do not report it: ${names}`,
      'wrong_state',
    );
  }
  const means = meanLoads(answers.flatMap(([, parts]) => parts));
  return Object.fromEntries(
    instances.flatMap(({ uuid, admin_state }) => {
      const load = admin_state === 'up' ? means.get(uuid) : 0;
      return load === undefined ? [] : [[uuid, load]];
    }),
  );
}
