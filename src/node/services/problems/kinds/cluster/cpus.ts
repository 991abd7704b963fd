/** Differences between the nodes' CPUs that keep guests from migrating. */
import type { StateView } from '../../../../../config/api.ts';
import { cpuPools, wantsCommonCpu } from '../../../../../config/hypervisors/common-cpu.ts';
import type { Node } from '../../../../../config/model.ts';
import { fillHvParams } from '../../../../../config/params.ts';
import { clusterOf } from '../../../../../ops/opcodes/common/lookup.ts';
import { ofConfiguration } from '../../cached.ts';
import { clusterSubject } from '../../facts.ts';
import { defineProblems, saying, usual_delay_s } from '../../problem.ts';

function groupWarnings(state: StateView, nodes: readonly Node[]): readonly string[] {
  const cluster = clusterOf(state);
  const guests = nodes.flatMap((node) =>
    state
      .find('instances', `owner ${node.uuid}`)
      .map((instance) => ({ node, hvparams: fillHvParams(cluster, instance) })),
  );
  const on_host_cpu = guests.filter(
    ({ node, hvparams: { cpu_type, kvm_flag } }) =>
      /^(host|max)(,|$)/.test(String(cpu_type)) ||
      (cpu_type === '' && kvm_flag !== 'disabled' && node.cpu_support?.[0]?.accel === 'kvm'),
  );
  const pools = cpuPools(nodes);
  const found: string[] = [];
  for (const { cpu_type, limited_by, nodes: names } of pools) {
    if (limited_by.length === 0 || !on_host_cpu.some(({ node }) => names.includes(node.name))) continue;
    found.push(
      `its nodes have different CPUs, so instances that use the host's CPU may be unable to migrate to ${limited_by.join(', ')}; set cpu_type=common (now ${cpu_type}) and restart them`,
    );
  }
  if (!guests.some(({ hvparams }) => wantsCommonCpu(hvparams))) return found;
  const unknown = nodes.filter((node) => node.cpu_support === undefined).map(({ name }) => name);
  if (unknown.length > 0)
    found.push(`cpu_type=common ignores these nodes, whose CPUs are not known yet: ${unknown.join(', ')}`);
  if (pools.length > 1)
    found.push(
      `even with cpu_type=common, instances cannot migrate between these sets of nodes, because their CPU vendors or accelerators differ: ${pools.map((pool) => `(${pool.nodes.join(', ')})`).join(', ')}`,
    );
  return found;
}

/** Returns the names of the node groups whose CPUs hinder migrations, each with the reasons. */
export function cpuWarnings(
  state: StateView,
): readonly (readonly [group: string, texts: readonly string[]])[] {
  const hosts = state.list('nodes').filter((node) => node.vm_capable);
  const members = Map.groupBy(hosts, (node) => node.group);
  return state
    .list('groups')
    .map(({ uuid, name }) => [name, groupWarnings(state, members.get(uuid) ?? [])] as const)
    .filter(([, texts]) => texts.length > 0);
}

export const entry = defineProblems({
  kinds: {
    'cpus-differ': {
      meaning: 'The CPUs of a node group differ so that some instances cannot migrate to every node.',
      remedy: 'Set `cpu_type=common`, or divide the group.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'ECLUSTERCFG',
    },
  },
  find: ofConfiguration((facts) =>
    cpuWarnings(facts.state).map(([group, texts]) => ({
      id: `cpus-differ/${group}`,
      kind: 'cpus-differ' as const,
      subject: clusterSubject(facts),
      text: `Some instances of node group ${group} may be unable to migrate, because its CPUs differ.`,
      ...saying(...texts.map((what) => ({ object: ['group', group], what, has_remedy: true }) as const)),
      next: 'Use cpu_type=common, and keep nodes with CPUs of another vendor in a group of their own.',
    })),
  ),
});
