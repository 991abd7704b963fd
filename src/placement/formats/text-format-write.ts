/** Writes a cluster in Ganeti's text format, byte for byte as the htools do (option `-S`, and hscan). */

import { oneLine } from '../../text/escape.ts';
import type {
  InstancePolicy,
  PlacementCluster,
  PlacementInstance,
  PlacementNode,
  Spec,
} from '../model/cluster.ts';
import { htoolsTemplate } from '../model/cluster.ts';

export function formatTextCluster(cluster: PlacementCluster): string {
  const groups = cluster.groups.map((group) =>
    [field(group.name), group.uuid, group.alloc_policy, group.tags.join(','), group.networks.join(',')].join(
      '|',
    ),
  );
  const policies = [
    policyLine('', cluster.policy),
    ...cluster.groups.map((group) => policyLine(field(group.name), group.policy)),
  ];
  const sections = [
    groups,
    cluster.nodes.map((node) => nodeLine(cluster, node)),
    cluster.instances.map((instance) => instanceLine(cluster, instance)),
    cluster.tags,
    policies,
  ];
  return sections.map((lines) => lines.map((line) => `${line}\n`).join('')).join('\n');
}

/**
 * Replaces the characters of a name that would break a line's fields. The format has no quoting, and node
 * groups from older versions may have any name.
 */
function field(name: string): string {
  return oneLine(name).replaceAll('|', '?');
}

function nodeLine(cluster: PlacementCluster, node: PlacementNode): string {
  const offline = node.offline || node.drained || !node.vm_capable;
  return [
    node.name,
    rounded(node.total_memory_mib),
    node.node_memory_mib,
    node.free_memory_mib,
    rounded(node.total_disk_mib),
    node.free_disk_mib,
    rounded(node.total_cpus),
    offline ? 'Y' : node.master ? 'M' : 'N',
    cluster.groups[node.group]?.uuid ?? '',
    node.spindles,
    node.tags.join(','),
    node.exclusive_storage ? 'Y' : 'N',
    node.free_spindles,
    node.node_cpus,
    withFraction(node.cpu_speed),
  ].join('|');
}

function instanceLine(cluster: PlacementCluster, instance: PlacementInstance): string {
  const unknown = instance.disks.some((disk) => disk.spindles === null);
  return [
    instance.name,
    instance.memory_mib,
    instance.disk_mib,
    instance.vcpus,
    instance.status,
    instance.auto_balance ? 'Y' : 'N',
    cluster.nodes[instance.primary]?.name ?? '',
    cluster.nodes[instance.secondary]?.name ?? '',
    htoolsTemplate(instance.template),
    instance.tags.join(','),
    instance.spindle_use,
    unknown ? '-' : instance.disks.reduce((sum, disk) => sum + (disk.spindles ?? 0), 0),
    instance.forthcoming ? 'Y' : 'N',
  ].join('|');
}

function policyLine(owner: string, policy: InstancePolicy): string {
  return [
    owner,
    specText(policy.std),
    policy.minmax.map(({ min, max }) => `${specText(min)};${specText(max)}`).join(';'),
    [...new Set(policy.disk_templates.map(htoolsTemplate))].join(','),
    withFraction(policy.vcpu_ratio),
    withFraction(policy.spindle_ratio),
  ].join('|');
}

function specText(spec: Spec): string {
  return [spec.memory_mib, spec.cpus, spec.disk_mib, spec.disk_count, spec.nic_count, spec.spindle_use].join(
    ',',
  );
}

/** Rounds to an integer, with ties to the even number. */
function rounded(value: number): string {
  const down = Math.floor(value);
  const half = value - down === 0.5;
  return String(half ? down + (down % 2) : Math.round(value));
}

/** Formats a number with at least one digit after the decimal point, such as `4.0` or `2.25`. */
function withFraction(value: number): string {
  return Number.isInteger(value) ? value.toFixed(1) : String(value);
}
