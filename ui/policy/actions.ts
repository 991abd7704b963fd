/** Builds the actions that change the instance policy of the cluster or of a node group. */

import type { InstanceSpec, IPolicy, SpecRange } from '../../src/config/cluster/ipolicy.ts';
import { type Action, keyValues } from '../actions/action.ts';

export const limits: readonly {
  readonly key: keyof InstanceSpec;
  readonly label: string;
  readonly is_size?: true;
}[] = [
  { key: 'cpu-count', label: 'vCPUs' },
  { key: 'memory-size', label: 'Memory', is_size: true },
  { key: 'disk-size', label: 'Size of a disk', is_size: true },
  { key: 'disk-count', label: 'Disks' },
  { key: 'nic-count', label: 'Network interfaces' },
  { key: 'spindle-use', label: 'Spindles' },
];

const specText = (spec: InstanceSpec): string =>
  keyValues(Object.fromEntries(limits.map(({ key }) => [key, spec[key]])));
const boundsText = (ranges: readonly SpecRange[]): string =>
  ranges.map(({ min, max }) => `min:${specText(min)}/max:${specText(max)}`).join('//');

/**
 * The cluster's standard size must stay within a range. Returns the nearest size in the first one, or null if
 * it fits already.
 */
function movedStandard(std: InstanceSpec, ranges: readonly SpecRange[]): InstanceSpec | null {
  const nearest = ranges.map(({ min, max }) => ({
    ...std,
    ...Object.fromEntries(limits.map(({ key }) => [key, Math.min(max[key], Math.max(min[key], std[key]))])),
  }));
  return nearest.some((spec) => specText(spec) === specText(std)) ? null : nearest[0]!;
}

function modify(
  group_name: string | null,
  options: readonly string[],
  ipolicy: object,
): Pick<Action, 'commands' | 'jobs'> {
  if (options.length === 0) return { commands: [], jobs: [] };
  return group_name === null
    ? { commands: [['cluster', 'modify', ...options]], jobs: [[{ OP_ID: 'OP_CLUSTER_SET_PARAMS', ipolicy }]] }
    : {
        commands: [['group', 'modify', ...options, group_name]],
        jobs: [[{ OP_ID: 'OP_GROUP_SET_PARAMS', group_name, ipolicy }]],
      };
}

/**
 * It sends only the parts that differ, so that the others stay inherited.
 * @param group is null for the cluster
 */
export function changePolicy(
  group: string | null,
  before: IPolicy,
  minmax: readonly SpecRange[],
  templates: readonly string[],
): Action {
  const has_bounds = boundsText(minmax) !== boundsText(before.minmax);
  const has_templates = templates.toSorted().join() !== before['disk-templates'].toSorted().join();
  const std = group === null && has_bounds && movedStandard(before.std, minmax);
  return {
    title: `Edit the instance policy of ${group ?? 'the cluster'}`,
    verb: 'Save',
    text: 'Existing instances stay as they are.',
    ...modify(
      group,
      [
        ...(has_bounds ? ['--ipolicy-bounds-specs', boundsText(minmax)] : []),
        ...(std ? ['--ipolicy-std-specs', specText(std)] : []),
        ...(has_templates ? ['--ipolicy-disk-templates', templates.join()] : []),
      ],
      {
        ...(has_bounds && { minmax }),
        ...(std && { std }),
        ...(has_templates && { 'disk-templates': templates }),
      },
    ),
  };
}

export const inheritPolicy = (group: string): Action => ({
  title: `Use the cluster's limits in ${group}`,
  verb: 'Save',
  ...modify(group, ['--ipolicy-bounds-specs', 'default', '--ipolicy-disk-templates', 'default'], {
    minmax: 'default',
    'disk-templates': 'default',
  }),
});
