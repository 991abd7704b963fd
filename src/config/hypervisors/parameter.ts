/**
 * Describes one hypervisor parameter. Validation, defaults, help and the reference manual all come from this.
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
  /** The feature levels of the choices that came later than the parameter. */
  readonly choice_levels?: ReadonlyMap<Value, number>;
  /** It is a number of MiB, which may also be given with a unit. */
  readonly is_size?: true;
  readonly accepts: (value: Value) => boolean;
}

/**
 * - `guest`: virtual hardware, which names no file, device, port or user of the host. Only this is replicated
 *   to a standby.
 * - `host`: how the host runs the guest. The guest works with another value too.
 * - `host-resource`: something of the host that the guest may not work without.
 * - `host-device`: a resource that can also connect the guest to a real device or network.
 */
export type Concern = 'guest' | 'host' | 'host-resource' | 'host-device';

/** How far a parameter reaches into the host, and so who may set it (host-access.ts). */
export interface HostAccess {
  readonly concerns: Concern;
  /**
   * The values that the members of a project may choose, besides "" and the default. Without it, they may not
   * set it.
   */
  readonly members?: 'any' | readonly string[];
  /**
   * Whether a value from an untrusted source gives the guest nothing of the host. It replaces the rule of
   * `isSafeValue`.
   */
  readonly isSafe?: (value: Value) => boolean;
}

export interface HypervisorParameter extends ValueRule, HostAccess {
  /** null: the parameter is absent unless it is set. */
  readonly default: Value;
  /** One line of plain English, with units. */
  readonly help: string;
  /** The feature level that introduced it, if that is not the first. */
  readonly level?: number;
  /**
   * Instances get it unasked and work without it, so it is left out below its level instead of being refused.
   */
  readonly is_dispensable?: true;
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
 * A parameter that older releases refuse. It is absent unless it is set, so that other guests can still start
 * on and migrate to their hosts.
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

/** Marks the choices that older releases, and Ganeti, refuse. */
export function choicesSince(level: number, choices: readonly string[], rule: ValueRule): ValueRule {
  return { ...rule, choice_levels: new Map(choices.map((choice) => [choice, level])) };
}

export function integer(min: number, max: number): ValueRule {
  return {
    type: 'number',
    syntax: `${min} to ${max}`,
    expected: `a whole number from ${min} to ${max}`,
    accepts: (value) => Number.isInteger(value) && Number(value) >= min && Number(value) <= max,
  };
}

export function size(most_mib: number): ValueRule {
  const expected = `a size such as 512m or 16g, from 0 to ${most_mib} MiB`;
  return { ...integer(0, most_mib), is_size: true, syntax: 'size in MiB, or such as 16g', expected };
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
