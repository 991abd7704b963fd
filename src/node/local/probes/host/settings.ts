/**
 * The periodic health check (probe) that runs the host checks, which compare what was recorded or configured
 * about this host with its actual state.
 */
import type { HostProblem } from '../../../../ops/host-problems.ts';
import { clusterOf, needNode } from '../../../../ops/opcodes/common/lookup.ts';
import type { ProbeFactory } from '../probe.ts';
import type { Difference } from './check.ts';
import { machine_checks } from './machine-checks.ts';
import { network_checks } from './network-checks.ts';

const passes_within_ms = 40_000;

export const createSettingsProbe: ProbeFactory = (world) => {
  const { env, state, node_uuid } = world;
  const { facts } = world.measures;
  if (facts === undefined) return null;
  let since_ms: ReadonlyMap<string, number> = new Map();
  return {
    name: 'host settings',
    every_ms: 45_000,
    async run() {
      const now = { ...world, facts, cluster: clusterOf(state), node: needNode(state, node_uuid) };
      const found: Difference[] = [];
      for (const check of [...network_checks, ...machine_checks])
        for await (const difference of check(now)) found.push(difference);
      since_ms = new Map(found.map(({ id }) => [id, since_ms.get(id) ?? env.now_ms()]));
      return found
        .filter(({ id, may_pass }) => !may_pass || env.now_ms() - since_ms.get(id)! >= passes_within_ms)
        .map(({ may_pass: _lasted, ...problem }): HostProblem => ({ ...problem, kind: 'host-changed' }));
    },
  };
};
