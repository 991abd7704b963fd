/**
 * Checks that the placement rules in tags are still valid and consistent after a change of tags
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
  /**
   * The UUID of the tagged object. It is '' for the cluster, and the name for an instance that does not exist
   * yet.
   */
  readonly uuid: string;
  readonly add: readonly string[];
  readonly remove: readonly string[];
}

const rule_prefix = 'skein:';

/** Describes the rule problems that the change would introduce. Returns null if there are none. */
export function newRuleProblem(state: StateView, change: TagsChange): string | null {
  if (![...change.add, ...change.remove].some((tag) => tag.startsWith(rule_prefix))) return null;
  // The view needs no node reports, because only tags matter here.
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
      return {
        ...cluster,
        instances: [...cluster.instances, { ...placeholder_instance, name: uuid, uuid, tags: add }],
      };
    }
    case 'network':
      return cluster;
    default:
      return kind satisfies never;
  }
}

/** Placeholder values for an instance that does not exist yet. Only its tags matter. */
const placeholder_instance: Omit<PlacementCluster['instances'][number], 'name' | 'uuid' | 'tags'> = {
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
