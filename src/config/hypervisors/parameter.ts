/**
 * The types and helpers that describe a hypervisor parameter. Validation, defaults, help and the reference
 * manual are all derived from these descriptions.
 */
import type { Params } from '../model.ts';

export type Value = Params[string];

/** The values that a parameter accepts. */
export interface ValueRule {
  readonly type: 'boolean' | 'number' | 'string';
  /** The accepted values, worded to follow "expected" in an error. */
  readonly expected: string;
  /** A short form of `expected`, for tables. */
  readonly syntax: string;
  /** All accepted values, if they can be listed. */
  readonly choices?: readonly Value[];
  /** For choices that were added later than the parameter itself, the feature level that introduced them. */
  readonly choice_levels?: ReadonlyMap<Value, number>;
  /** Set if the value is a size in MiB, which may also be given with a unit. */
  readonly is_size?: true;
  readonly accepts: (value: Value) => boolean;
}

/**
 * What a parameter affects:
 *
 * - `guest`: virtual hardware, without naming a file, device, port or user of the host. Only these parameters
 *   are replicated to an instance's standby copy in another cluster.
 * - `host`: how the host runs the guest. The guest also works with another value.
 * - `host-resource`: a resource of the host, without which the guest may not work.
 * - `host-device`: a resource of the host that can also connect the guest to a real device or network.
 */
export type Concern = 'guest' | 'host' | 'host-resource' | 'host-device';

/** How much access to the host a parameter gives, and therefore who may set it (see host-access.ts). */
export interface HostAccess {
  readonly concerns: Concern;
  /**
   * The values that the users of a project (a tenant) may choose, besides "" and the default. If this is
   * undefined, they may not set the parameter.
   */
  readonly members?: 'any' | readonly string[];
  /**
   * Returns whether a value from an untrusted source gives the guest no access to the host. If defined, this
   * replaces the default rule of `isSafeValue`.
   */
  readonly isSafe?: (value: Value) => boolean;
}

export interface HypervisorParameter extends ValueRule, HostAccess {
  /** The default value, or null if the parameter is absent unless it is set. */
  readonly default: Value;
  /** One line of plain English, with units. */
  readonly help: string;
  /** The feature level that introduced the parameter. The default is 1. */
  readonly level?: number;
  /**
   * Set if instances get the parameter automatically and also work without it. Below its feature level, such
   * a parameter is dropped instead of being refused.
   */
  readonly is_dispensable?: true;
  /** Set if the value describes one instance, so that a cluster or an OS cannot have it as a default. */
  readonly is_individual?: true;
}

export type ParameterTable = Readonly<Record<string, HypervisorParameter>>;

export function parameter(
  access: Concern | HostAccess,
  rule: ValueRule,
  default_value: Value,
  help: string,
): HypervisorParameter {
  return {
    ...rule,
    ...(typeof access === 'string' ? { concerns: access } : access),
    default: default_value,
    help,
  };
}

/**
 * Declares a parameter that was added in a later feature level, so that older releases refuse it. It has no
 * default, so that guests that do not set it can still start on and migrate to hosts with an older release.
 */
export function parameterSince(
  level: number,
  access: Concern | HostAccess,
  rule: ValueRule,
  help: string,
): HypervisorParameter {
  return { ...parameter(access, rule, null, help), level };
}

/** A rule for text that `accepts` approves. */
export function textRule(syntax: string, expected: string, accepts: (text: string) => boolean): ValueRule {
  return {
    type: 'string',
    syntax,
    expected,
    accepts: (value) => typeof value === 'string' && accepts(value),
  };
}

export function oneOf(...choices: readonly string[] | readonly number[]): ValueRule {
  const shown = choices.map((choice) => (choice === '' ? '""' : choice));
  return {
    type: typeof choices[0] === 'number' ? 'number' : 'string',
    syntax: shown.join(' | '),
    expected: `one of ${shown.join(', ')}`,
    choices,
    accepts: (value) => choices.some((choice) => choice === value),
  };
}

/** Marks some choices of a rule as needing this feature level. Older releases and Ganeti refuse them. */
export function choicesSince(level: number, choices: readonly string[], rule: ValueRule): ValueRule {
  const added = choices.map((choice) => [choice, level] as const);
  return { ...rule, choice_levels: new Map<Value, number>([...(rule.choice_levels ?? []), ...added]) };
}

export function integer(min: number, max: number): ValueRule {
  return {
    type: 'number',
    syntax: `${min} to ${max}`,
    expected: `a whole number from ${min} to ${max}`,
    accepts: (value) => Number.isInteger(value) && Number(value) >= min && Number(value) <= max,
  };
}

export function size(max_mib: number): ValueRule {
  const expected = `a size such as 512m or 16g, from 0 to ${max_mib} MiB`;
  return { ...integer(0, max_mib), is_size: true, syntax: 'size in MiB, or such as 16g', expected };
}

export const bool: ValueRule = {
  type: 'boolean',
  syntax: 'true | false',
  expected: 'true or false',
  accepts: (value) => typeof value === 'boolean',
};

export const text = textRule('text', 'text on one line', (value) => !/[\n\r\0]/.test(value));

export const path = textRule(
  'absolute path',
  'an absolute path or ""',
  (value) => value === '' || (text.accepts(value) && value.startsWith('/')),
);

/**
 * Why `value` is not valid, regardless of other parameters; null if it is valid or the name is not in the
 * table.
 */
export function valueProblem(table: ParameterTable, name: string, value: Value): string | null {
  const rule = Object.hasOwn(table, name) ? table[name] : undefined;
  if (rule === undefined || value === null || rule.accepts(value)) return null;
  return `hypervisor parameter ${name}=${JSON.stringify(value)}: expected ${rule.expected}`;
}
