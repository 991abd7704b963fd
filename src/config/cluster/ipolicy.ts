/**
 * Instance policies, which limit the sizes and disk templates of the instances in a cluster or a node group.
 * This file defines how policies are inherited and validated. It does not check instances against a policy.
 *
 * Only the keys that were set explicitly are stored, so a state from before policies existed needs no
 * conversion. A group inherits missing keys from the cluster, and the cluster from the built-in defaults.
 * Each key is inherited or replaced as a whole.
 */

import { policy_template_names } from '../disk-templates.ts';
import { limits } from '../limits.ts';
import { shown } from '../store/refused.ts';
import type { Verdict } from '../validate.ts';

/** The resources of an instance, with Ganeti's names; sizes in MiB. */
export interface InstanceSpec {
  readonly 'memory-size': number;
  readonly 'cpu-count': number;
  readonly 'disk-count': number;
  /** The size of each disk. */
  readonly 'disk-size': number;
  readonly 'nic-count': number;
  readonly 'spindle-use': number;
}

export interface SpecRange {
  readonly min: InstanceSpec;
  readonly max: InstanceSpec;
}

/** An instance policy, in Ganeti's wire form. */
export interface IPolicy {
  /** An instance must fit into at least one of these ranges. */
  readonly minmax: readonly SpecRange[];
  /** The standard instance size, which is the unit in which capacity is counted. */
  readonly std: InstanceSpec;
  readonly 'disk-templates': readonly string[];
  /** Virtual CPUs for each CPU of a node. */
  readonly 'vcpu-ratio': number;
  readonly 'spindle-ratio': number;
  /** Guest memory for each MiB of a node's memory; 1 means no overcommit. Ganeti does not have it. */
  readonly 'memory-ratio': number;
}

/** A group has no standard spec of its own. */
export type GroupIPolicy = Partial<Omit<IPolicy, 'std'>>;

/** The resource names, in the order in which Ganeti lists them. */
export const spec_names: readonly (keyof InstanceSpec)[] = [
  'memory-size',
  'cpu-count',
  'disk-count',
  'disk-size',
  'nic-count',
  'spindle-use',
];

const ratio_names = ['vcpu-ratio', 'spindle-ratio', 'memory-ratio'] as const;

const { ipolicy_pairs: most_pairs, ipolicy_amount: most } = limits;

const min_spec: InstanceSpec = {
  'memory-size': 128,
  'cpu-count': 1,
  'disk-count': 1,
  'disk-size': 1024,
  'nic-count': 1,
  'spindle-use': 1,
};

/**
 * Ganeti's default policy. It omits `disk-templates`, which defaults to the enabled templates, as in a new
 * Ganeti cluster.
 */
export const default_ipolicy: Omit<IPolicy, 'disk-templates'> = {
  minmax: [
    {
      min: min_spec,
      max: {
        'memory-size': 32_768,
        'cpu-count': 8,
        'disk-count': 16,
        'disk-size': 1_048_576,
        'nic-count': 8,
        'spindle-use': 12,
      },
    },
  ],
  std: min_spec,
  'vcpu-ratio': 4,
  'spindle-ratio': 32,
  'memory-ratio': 1,
};

/** A policy that allows nearly every size. It is for tests and simulators, whose guests are tiny. */
export const loose_ipolicy: Partial<IPolicy> = {
  minmax: [
    {
      min: {
        'memory-size': 1,
        'cpu-count': 1,
        'disk-count': 0,
        'disk-size': 1,
        'nic-count': 0,
        'spindle-use': 0,
      },
      max: {
        'memory-size': most,
        'cpu-count': 1_024,
        'disk-count': 16,
        'disk-size': most,
        'nic-count': 8,
        'spindle-use': 1_024,
      },
    },
  ],
};

/**
 * Returns the complete policy that applies in a node group, or the cluster's own policy if `group` is null.
 * The group's values override the cluster's, which override the built-in defaults.
 */
export function fillIPolicy(
  cluster: { readonly ipolicy?: Partial<IPolicy>; readonly enabled_disk_templates: readonly string[] },
  group: { readonly ipolicy?: GroupIPolicy } | null,
): IPolicy {
  return {
    ...default_ipolicy,
    'disk-templates': cluster.enabled_disk_templates,
    ...cluster.ipolicy,
    ...group?.ipolicy,
  };
}

/** The keys that a cluster's policy may have, or a group's. */
export function ipolicyNames(of: 'cluster' | 'group'): readonly string[] {
  return ['minmax', ...(of === 'cluster' ? ['std'] : []), 'disk-templates', ...ratio_names];
}

/**
 * Checks the keys and the value types of a partial policy.
 * @param of Whose policy it is. A group's policy may not have `std`.
 */
export function checkIPolicyParts(given: unknown, of: 'cluster' | 'group'): Verdict {
  if (!isObject(given)) return `ipolicy is ${shown(given)}: expected an object`;
  const names = ipolicyNames(of);
  for (const [key, value] of Object.entries(given)) {
    if (key === 'std' && of === 'group')
      return 'ipolicy std can only be set on the cluster: a node group has no standard spec of its own';
    if (!names.includes(key))
      return `ipolicy has the unknown key ${shown(key)}: expected some of ${names.join(', ')}`;
    const wrong = checkPart(key, value);
    if (wrong !== null) return wrong;
  }
  return null;
}

function checkPart(key: string, value: unknown): Verdict {
  switch (key) {
    case 'minmax':
      return checkRanges(value);
    case 'std':
      return checkSpec('std', value);
    case 'disk-templates':
      return checkTemplates(value);
    default:
      return typeof value === 'number' && value >= 1 && value <= most
        ? null
        : `ipolicy ${key} is ${shown(value)}: expected a number of 1 or more`;
  }
}

function checkRanges(value: unknown): Verdict {
  if (!Array.isArray(value) || value.length === 0 || value.length > most_pairs)
    return `ipolicy minmax is ${shown(value)}: expected 1 to ${most_pairs} pairs of min and max`;
  for (const [at, pair] of (value as unknown[]).entries()) {
    if (!isObject(pair) || Object.keys(pair).sort().join() !== 'max,min')
      return `ipolicy minmax pair ${at} is ${shown(pair)}: expected an object with min and max`;
    const wrong =
      checkSpec(`minmax pair ${at} min`, pair.min) ?? checkSpec(`minmax pair ${at} max`, pair.max);
    if (wrong !== null) return wrong;
  }
  return null;
}

function checkSpec(what: string, value: unknown): Verdict {
  if (!isObject(value)) return `ipolicy ${what} is ${shown(value)}: expected an object`;
  const unknown = Object.keys(value).find((key) => !spec_names.some((name) => name === key));
  if (unknown !== undefined)
    return `ipolicy ${what} has the unknown key ${shown(unknown)}: expected ${spec_names.join(', ')}`;
  for (const name of spec_names) {
    const amount = value[name];
    if (typeof amount !== 'number' || !Number.isSafeInteger(amount) || amount < 0 || amount > most)
      return `ipolicy ${what}: ${name} is ${shown(amount)}: expected a whole number from 0 to ${most}`;
  }
  return null;
}

function checkTemplates(value: unknown): Verdict {
  if (!Array.isArray(value) || value.length === 0)
    return `ipolicy disk-templates is ${shown(value)}: expected at least one of ${policy_template_names.join(', ')}`;
  for (const [at, template] of (value as unknown[]).entries()) {
    if (typeof template !== 'string' || !policy_template_names.includes(template))
      return `ipolicy disk-templates has ${shown(template)}: expected some of ${policy_template_names.join(', ')}`;
    if (value.indexOf(template) !== at) return `ipolicy disk-templates has ${shown(template)} more than once`;
  }
  return null;
}

/**
 * Checks that the parts of a complete policy are consistent with each other and with the enabled disk
 * templates. Each part must already be valid by itself.
 * @param owner The cluster or the node group that has the policy. A group inherits the cluster's standard
 * spec, which need not fit the group's ranges.
 */
export function checkIPolicy(
  policy: IPolicy,
  enabled_templates: readonly string[],
  owner: 'the cluster' | { readonly name: string },
): Verdict {
  const whose = ownerText(owner);
  for (const [at, { min, max }] of policy.minmax.entries()) {
    for (const name of spec_names) {
      if (min[name] > max[name])
        return `ipolicy of ${whose}, minmax pair ${at}: min ${name} is ${min[name]}: expected at most its max, ${max[name]}`;
    }
  }
  if (owner === 'the cluster') {
    const wrong = policy.minmax.map((pair) => outside(policy.std, pair));
    if (!wrong.includes(null))
      return `ipolicy of ${whose}: the standard spec (std) is outside every minmax pair: ${wrong[0] ?? ''}`;
  }
  const disabled = policy['disk-templates'].find((template) => !enabled_templates.includes(template));
  return disabled === undefined
    ? null
    : `ipolicy of ${whose} allows the disk template ${disabled}, which is not enabled on the cluster: expected some of ${enabled_templates.join(', ')}`;
}

function outside(spec: InstanceSpec, { min, max }: SpecRange): Verdict {
  const name = spec_names.find((each) => spec[each] < min[each] || spec[each] > max[each]);
  return name === undefined ? null : `${name} is ${spec[name]}: expected ${min[name]} to ${max[name]}`;
}

/** Names the owner of a policy in messages: `the cluster`, or for example `group web`. */
export function ownerText(owner: 'the cluster' | { readonly name: string }): string {
  return owner === 'the cluster' ? owner : `group ${owner.name}`;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
