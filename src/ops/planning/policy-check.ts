/**
 * Pure functions that check an instance against the instance policy of its current or future group. They
 * report which limits it violates, and turn that into an opcode's error or warning. The ratios of a policy
 * concern whole nodes, so placement checks them instead.
 *
 * These rules are the same as in Ganeti:
 * - If none of several min-max pairs fits, the pair with the fewest violations is reported.
 * - The disk count of a diskless instance is not checked.
 * - The memory that counts is `maxmem`.
 */

import type { StateView } from '../../config/api.ts';
import { fillIPolicy, ownerText } from '../../config/cluster/ipolicy.ts';
import type { BeParams } from '../../config/defaults.ts';
import { hasDisks } from '../../config/disk-templates.ts';
import { dataDisks } from '../../config/disks/state-disks.ts';
import type { Cluster, Instance, InstanceSpec, IPolicy, NodeGroup, SpecRange } from '../../config/model.ts';
import { fillBeParams } from '../../config/params.ts';
import { because } from '../../errors/error-info.ts';
import { limitBroken } from '../../placement/model/policy.ts';
import { OpError } from '../types.ts';

export interface Violation {
  /** The name of the limit, such as `memory-size`. It is null for a disk template that is not allowed. */
  readonly limit: keyof InstanceSpec | null;
  readonly text: string;
}

export const violationsText = (violations: readonly Violation[]): string =>
  violations.map(({ text }) => text).join('; ');

/** Returns each violation once, unless it is among the `known` ones. */
export const newViolations = (
  found: readonly Violation[],
  known: readonly Violation[],
): readonly Violation[] =>
  found.filter(({ text }, at) => ![...known, ...found.slice(0, at)].some((other) => other.text === text));

/** The properties of an instance that a policy limits. */
export interface PolicySubject {
  readonly memory_mib: number;
  readonly vcpus: number;
  readonly spindle_use: number;
  readonly disks_mib: readonly number[];
  readonly nic_count: number;
  readonly disk_template: string;
}

export function policySubject(
  be: Pick<BeParams, 'maxmem' | 'vcpus' | 'spindle_use'>,
  rest: Omit<PolicySubject, 'memory_mib' | 'vcpus' | 'spindle_use'>,
): PolicySubject {
  return { ...rest, memory_mib: be.maxmem, vcpus: be.vcpus, spindle_use: be.spindle_use };
}

/** Returns the limited properties of an instance from its current configuration. */
export function policySubjectOf(state: StateView, cluster: Cluster, instance: Instance): PolicySubject {
  return policySubject(fillBeParams(cluster, instance), {
    disks_mib: dataDisks(
      instance.disks.map((uuid) => state.get('disks', uuid)).filter((disk) => disk !== undefined),
    ).map(({ size }) => size),
    nic_count: instance.nics.length,
    disk_template: instance.disk_template,
  });
}

/**
 * Returns a message for each violation, such as `memory-size 8192 MiB is above the maximum of 4096 MiB for
 * group default`. The list is empty if the instance complies.
 */
export function policyViolations(
  subject: PolicySubject,
  policy: IPolicy,
  whose: string,
): readonly Violation[] {
  const { disk_template } = subject;
  const allowed = policy['disk-templates'];
  const template = allowed.includes(disk_template)
    ? []
    : [
        {
          limit: null,
          text: `disk template ${disk_template} is not allowed in ${whose} (allowed: ${allowed.join(', ')})`,
        },
      ];
  const pairs = policy.minmax.map((pair) => pairViolations(subject, pair, whose));
  const [least = []] = pairs.sort((a, b) => a.length - b.length);
  return [...template, ...least];
}

function pairViolations(
  subject: PolicySubject,
  { min, max }: SpecRange,
  whose: string,
): readonly Violation[] {
  const found: Violation[] = [];
  const check = (name: keyof InstanceSpec, value: number, which = ''): void => {
    const broken = limitBroken(value, min[name], max[name]);
    if (broken === null) return;
    const end = broken.side === 'below' ? 'minimum' : 'maximum';
    const unit = name.endsWith('-size') ? ' MiB' : '';
    found.push({
      limit: name,
      text: `${name}${which} ${value}${unit} is ${broken.side} the ${end} of ${broken.limit}${unit} for ${whose}`,
    });
  };
  check('memory-size', subject.memory_mib);
  check('cpu-count', subject.vcpus);
  if (hasDisks(subject.disk_template)) check('disk-count', subject.disks_mib.length);
  for (const [at, size_mib] of subject.disks_mib.entries()) check('disk-size', size_mib, `/${at}`);
  check('nic-count', subject.nic_count);
  check('spindle-use', subject.spindle_use);
  return found;
}

/**
 * Returns the violations of the group's policy. If `group` is null or undefined, the cluster's policy
 * applies. An instance may have no NICs unless an administrator has set the bounds, because a copy of a guest
 * is made without them to keep it off the network.
 */
export function violationsIn(
  cluster: Cluster,
  group: NodeGroup | null | undefined,
  subject: PolicySubject,
): readonly Violation[] {
  const whose = ownerText(group ?? 'the cluster');
  const found = policyViolations(subject, fillIPolicy(cluster, group ?? null), whose);
  const has_own_bounds = (group?.ipolicy?.minmax ?? cluster.ipolicy?.minmax) !== undefined;
  return has_own_bounds || subject.nic_count > 0 ? found : found.filter(({ limit }) => limit !== 'nic-count');
}

/** Returns the violations of each instance that breaks its group's policy, by instance name. */
export function violators(
  state: StateView,
  cluster: Cluster,
  groupOf: (uuid: string) => NodeGroup | undefined = (uuid) => state.get('groups', uuid),
): ReadonlyMap<string, readonly string[]> {
  const found = new Map<string, readonly string[]>();
  for (const instance of state.list('instances')) {
    const node = state.get('nodes', instance.owner.node);
    const group = node && groupOf(node.group);
    const violations = violationsIn(cluster, group, policySubjectOf(state, cluster, instance));
    if (violations.length > 0)
      found.set(
        instance.name,
        violations.map(({ text }) => text),
      );
  }
  return found;
}

/**
 * Throws if there are policy violations, unless `ignore` is set.
 * @returns A message about the ignored violations for the job's log, or null if there are none.
 */
export function obeyPolicy(name: string, violations: readonly Violation[], ignore: boolean): string | null {
  if (violations.length === 0) return null;
  const what = `instance ${name} violates policy: ${violationsText(violations)}`;
  if (ignore) return `${what}; ignored as requested`;
  throw new OpError(
    'OpPrereqError',
    `${what} (use --ignore-ipolicy to override)`,
    'wrong_input',
    because('policy-violated', { limits: [...new Set(violations.flatMap(({ limit }) => limit ?? []))] }),
  );
}

/**
 * Returns a warning that names the instances which violate a policy only after a change, or null if there are
 * none.
 */
export function newViolators(
  before: ReadonlyMap<string, readonly string[]>,
  after: ReadonlyMap<string, readonly string[]>,
): string | null {
  const names = [...after.keys()].filter((name) => !before.has(name)).sort();
  if (names.length === 0) return null;
  const shown =
    names.length > 20 ? `${names.slice(0, 20).join(', ')} and ${names.length - 20} more` : names.join(', ');
  return `these instances violate the instance policy after this change and are left as they are: ${shown}`;
}
