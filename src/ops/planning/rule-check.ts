/**
 * Whether placement rules in tags can still be read and kept together after a change of tags
 * (docs/reference/placement.md).
 */

import type { StateView } from '../../config/api.ts';
import type { TagKind } from '../../config/commands.ts';
import { template_without_disks } from '../../config/disk-templates.ts';
import type { PlacementCluster } from '../../placement/model/cluster.ts';
import { readRules } from '../../placement/rules/table-rules.ts';
import { createPlacementViewer } from './placement-view.ts';

export interface TagsChange {
  readonly kind: TagKind;
  /** '' for the cluster; of an instance that is not there yet, its name. */
  readonly uuid: string;
  readonly add: readonly string[];
  readonly remove: readonly string[];
}

const rule_prefix = 'skein:';

/** What is wrong after the change and was not before, in words; null: nothing. */
export function newRuleProblem(state: StateView, change: TagsChange): string | null {
  if (![...change.add, ...change.remove].some((tag) => tag.startsWith(rule_prefix))) return null;
  // Nobody is asked how it is: tags are all that matters here.
  const { cluster } = createPlacementViewer(state).view(() => undefined, []);
  const before = new Set(problemsOf(cluster));
  const found = problemsOf(changed(cluster, change)).filter((text) => !before.has(text));
  return found.length === 0 ? null : found.join('; ');
}

function problemsOf(cluster: PlacementCluster): readonly string[] {
  const read = readRules(cluster);
  return 'errors' in read ? read.errors.map(({ text }) => text) : [];
}

function changed(cluster: PlacementCluster, { kind, uuid, add, remove }: TagsChange): PlacementCluster {
  const tagsOf = (tags: readonly string[]): readonly string[] => [
    ...new Set([...tags.filter((tag) => !remove.includes(tag)), ...add]),
  ];
  const within = <T extends { readonly uuid: string; readonly tags: readonly string[] }>(
    all: readonly T[],
  ): readonly T[] => all.map((one) => (one.uuid === uuid ? { ...one, tags: tagsOf(one.tags) } : one));
  switch (kind) {
    case 'cluster':
      return { ...cluster, tags: tagsOf(cluster.tags) };
    case 'nodegroup':
      return { ...cluster, groups: within(cluster.groups) };
    case 'node':
      return { ...cluster, nodes: within(cluster.nodes) };
    case 'instance': {
      if (cluster.instances.some((instance) => instance.uuid === uuid))
        return { ...cluster, instances: within(cluster.instances) };
      return { ...cluster, instances: [...cluster.instances, { ...unborn, name: uuid, uuid, tags: add }] };
    }
    case 'network':
      return cluster;
    default:
      return kind satisfies never;
  }
}

/** Of which only the tags count. */
const unborn: Omit<PlacementCluster['instances'][number], 'name' | 'uuid' | 'tags'> = {
  memory_mib: 0,
  disk_mib: 0,
  disks: [],
  vcpus: 0,
  status: 'ADMIN_down',
  auto_balance: true,
  primary: -1,
  secondary: -1,
  template: template_without_disks,
  spindle_use: 0,
  forthcoming: false,
  nic_count: 0,
  networks: [],
  utilisation: { cpu: 0, memory: 0, disk: 0, net: 0 },
};
