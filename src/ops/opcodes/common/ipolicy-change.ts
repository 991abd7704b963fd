/**
 * The `ipolicy` parameter of opcodes, which changes an instance policy in Ganeti's format. Each key replaces
 * the previous value. The value `default` (or null) resets a key, so that it is inherited again. `std` may
 * contain only some of its fields.
 */
import {
  checkIPolicyParts,
  default_ipolicy,
  ipolicyNames,
  spec_names,
} from '../../../config/cluster/ipolicy.ts';
import type { GroupIPolicy, IPolicy } from '../../../config/model.ts';
import { isObject, type Param, wrongInput } from '../../params.ts';

export type IPolicyChange = { readonly [key: string]: unknown };

const spec = {
  type: 'object',
  properties: Object.fromEntries(spec_names.map((name) => [name, { type: 'integer' }])),
  additionalProperties: false,
};
const range = { type: 'object', properties: { min: spec, max: spec }, required: ['min', 'max'] };
const parts: Readonly<Record<string, object>> = {
  minmax: { type: 'array', items: range },
  std: spec,
  'disk-templates': { type: 'array', items: { type: 'string' } },
};

/**
 * Returns the JSON Schema of a complete or partial policy.
 * @param others Further schemas that each key may match instead.
 */
export const ipolicySchema = (...others: readonly object[]) => ({
  type: 'object',
  properties: Object.fromEntries(
    ipolicyNames('cluster').map((name) => [name, { anyOf: [parts[name] ?? { type: 'number' }, ...others] }]),
  ),
});

/**
 * Checks only that the value is an object. Its content is checked during the merge, with an error that names
 * the invalid part. An empty object is read as null.
 */
export const ipolicyChange: Param<IPolicyChange | null> = {
  expected: 'an object with instance policy settings',
  required: true,
  schema: ipolicySchema({ enum: ['default', null] }, { type: 'array', items: { const: 'default' } }),
  read: (value) => {
    if (!isObject(value)) return undefined;
    return Object.keys(value).length > 0 ? value : null;
  },
};

/** Returns the cluster's own policy settings after a change. Throws an error that names the invalid part. */
export function changedClusterIPolicy(before: Partial<IPolicy>, change: IPolicyChange): Partial<IPolicy> {
  const std = isObject(change.std) ? { ...(before.std ?? default_ipolicy.std), ...change.std } : change.std;
  return merged(before, std === undefined ? change : { ...change, std }, 'cluster');
}

/** Returns a group's own policy settings after a change. Throws an error that names the invalid part. */
export function changedGroupIPolicy(before: GroupIPolicy, change: IPolicyChange): GroupIPolicy {
  return merged(before, change, 'group');
}

function merged<T extends GroupIPolicy>(before: T, change: IPolicyChange, of: 'cluster' | 'group'): T {
  const after: Record<string, unknown> = { ...before };
  for (const [key, value] of Object.entries(change)) {
    // An unknown key is kept even if it is reset, so that the check below refuses it.
    if (isReset(value) && ipolicyNames(of).includes(key)) delete after[key];
    else after[key] = value;
  }
  const wrong = checkIPolicyParts(after, of);
  if (wrong !== null) throw wrongInput(wrong);
  return after as T;
}

function isReset(value: unknown): boolean {
  return value === null || value === 'default' || (Array.isArray(value) && value.join() === 'default');
}
