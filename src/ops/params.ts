/**
 * Declares the parameters of an opcode as a table of names, types and defaults, and builds the opcode's
 * parser from that table. The parser never guesses or ignores anything. Its errors name the parameter, the
 * value and what was expected.
 *
 * Ganeti's clients send every parameter, including defaults. A Ganeti parameter that Skein does not support
 * is therefore accepted with the values that have no effect (`only`), and refused with any other value.
 */

import type { Params } from '../config/model.ts';
import { because, type ErrorInfo, invalidParameter } from '../errors/error-info.ts';
import { redactUrls } from '../text/redact.ts';
import type { Opcode, OpInput } from './types.ts';
import { OpError } from './types.ts';

export interface Param<T> {
  /** Completes the error message "expected …". */
  readonly expected: string;
  /** Returns the value in the form that the opcode gets, or undefined if it is not acceptable. */
  readonly read: (value: unknown) => T | undefined;
  readonly required: boolean;
  readonly fallback?: T;
  /** The parameter is validated, but not passed to the opcode. */
  readonly unused?: true;
  /**
   * A JSON Schema that every acceptable value matches. If undefined, only `expected` describes the values.
   */
  readonly schema?: object;
}

/** Matches the names of parameters whose values must not appear in messages. */
const is_secret = /_(private|secret)/;

type Table = { readonly [name: string]: Param<unknown> };
export type Parsed<S extends Table> = { readonly [K in keyof S]: S[K] extends Param<infer T> ? T : never };

function required<T>(expected: string, read: Param<T>['read'], schema: object = {}): Param<T> {
  return { expected, read, required: true, schema };
}

/** Makes a parameter optional, with `fallback` as its default. */
export function optional<T>(param: Param<T>, fallback: T): Param<T> {
  return { ...param, required: false, fallback };
}

/** Makes a parameter optional and lets it accept null, which is also its default. */
export function nullable<T>(param: Param<T>): Param<T | null> {
  return {
    expected: param.expected,
    read: (value) => (value === null ? null : param.read(value)),
    ...(param.schema && { schema: { anyOf: [param.schema, { type: 'null' }] } }),
    required: false,
    fallback: null,
  };
}

export const text = required<string>('a string', (value) => (typeof value === 'string' ? value : undefined), {
  type: 'string',
});
export const name = required<string>(
  'a non-empty string of at most 255 characters',
  (value) => (typeof value === 'string' && value.length > 0 && value.length <= 255 ? value : undefined),
  { type: 'string', minLength: 1, maxLength: 255 },
);
export const flag = required<boolean>(
  'true or false',
  (value) => (typeof value === 'boolean' ? value : undefined),
  { type: 'boolean' },
);

/** Accepts any value. The code that uses the value must validate it. */
export const anything = required<unknown>('any value', (value) => value);

export function integer(least: number, most: number): Param<number> {
  return required(
    `an integer from ${least} to ${most}`,
    (value) =>
      typeof value === 'number' && Number.isSafeInteger(value) && value >= least && value <= most
        ? value
        : undefined,
    { type: 'integer', minimum: least, maximum: most },
  );
}

export function number(least: number, most: number): Param<number> {
  return required(
    `a number from ${least} to ${most}`,
    (value) =>
      typeof value === 'number' && Number.isFinite(value) && value >= least && value <= most
        ? value
        : undefined,
    { type: 'number', minimum: least, maximum: most },
  );
}

export function oneOf<T extends string>(...values: readonly T[]): Param<T> {
  return required(`one of ${values.join(', ')}`, (value) => values.find((each) => each === value), {
    enum: values,
  });
}

export function listOf<T>(item: Param<T>, most: number): Param<readonly T[]> {
  return required(
    `a list of at most ${most} items, each ${item.expected}`,
    (value) => {
      if (!Array.isArray(value) || value.length > most) return undefined;
      const items = value.map((each: unknown) => item.read(each));
      return items.every((each) => each !== undefined) ? (items as T[]) : undefined;
    },
    { type: 'array', maxItems: most, items: item.schema ?? {} },
  );
}

/** A flat object of strings, numbers, booleans and nulls. */
export const params = required<Params>(
  'an object whose values are strings (without NUL), numbers or booleans',
  (value) =>
    isObject(value) && Object.keys(value).length <= 256 && Object.values(value).every(isScalar)
      ? (value as Params)
      : undefined,
  { type: 'object', additionalProperties: { type: ['string', 'number', 'boolean', 'null'] } },
);

export const paramsByName = required<{ readonly [key: string]: Params }>(
  'an object of objects',
  (value) =>
    isObject(value) && Object.values(value).every((each) => params.read(each) !== undefined)
      ? (value as { readonly [key: string]: Params })
      : undefined,
  { type: 'object', additionalProperties: params.schema },
);

/** A parameter of Ganeti's that has no effect here: only these values are accepted. */
export function only(...values: readonly unknown[]): Param<null> {
  const shown = values.map((value) => JSON.stringify(value)).join(' or ');
  return {
    expected: `${shown} (this release supports no other value)`,
    read: (value) => (value === null || values.some((each) => same(each, value)) ? null : undefined),
    required: false,
    fallback: null,
    unused: true,
  };
}

/**
 * Like {@link only}, for a parameter that has no meaning in Skein. The error message gives `why` as the
 * reason.
 */
export function idle(why: string, ...values: readonly unknown[]): Param<null> {
  const shown = values.map((value) => JSON.stringify(value)).join(' or ');
  return { ...only(...values), expected: `${shown}: ${why}` };
}

/** The parameters that every opcode accepts. */
const base: Table = {
  /** The job runner handles this parameter, not the opcode (dry-run.ts). */
  dry_run: { ...nullable(flag), unused: true },
  /** The opcode fails if its instance is a standby or has diverged (opcodes/site/standby/guard.ts). */
  skein_if_primary: { ...nullable(flag), unused: true },
  debug_level: { ...nullable(integer(0, 100)), unused: true },
  priority: { ...optional(integer(-20, 19), 0), unused: true },
  depends: {
    ...nullable(required('a list', (value) => (Array.isArray(value) ? value : undefined), { type: 'array' })),
    unused: true,
  },
  comment: { ...nullable(text), unused: true },
  reason: {
    ...nullable(required('a list', (value) => (Array.isArray(value) ? value : undefined))),
    unused: true,
  },
};

/**
 * If the input has a function under this key, the parser calls it with its table. The key is a symbol, so
 * JSON input cannot contain it.
 */
const tell_table = Symbol('tell_table');

/**
 * Returns the parameter table of an opcode. It is obtained from the opcode's parser, so that there is no
 * second table to keep in sync.
 * @param fallback The result for an opcode that has no table. Without it, such an opcode is an error.
 */
export function paramsOf(opcode: Opcode<unknown>, fallback?: Table): Table {
  const tables: Table[] = [];
  try {
    opcode.parse({ OP_ID: opcode.id, [tell_table]: (table: Table) => tables.push(table) });
  } catch (error) {
    // Most parsers refuse an input without parameters, but by then they have passed on their table.
    if (!(error instanceof OpError)) throw error;
  }
  const table = tables[0] ?? fallback;
  if (table === undefined) throw new Error(`${opcode.id} is not read by a table`);
  return table;
}

/**
 * Builds the parser of an opcode from its table. The parser throws an {@link OpError} with the code
 * `wrong_input`.
 */
export function parser<S extends Table>(table: S): (input: OpInput) => Parsed<S> {
  const known: Table = { ...base, ...table };
  return (input) => {
    (input as { [tell_table]?: (table: Table) => void })[tell_table]?.(known);
    for (const key of Object.keys(input)) {
      if (key === 'OP_ID' || Object.hasOwn(known, key)) continue;
      const hint = nearest(key, Object.keys(table));
      throw wrongInput(
        `unknown parameter ${JSON.stringify(key)}${hint ? `; did you mean ${hint}?` : ''}`,
        because('invalid-parameter', { parameter: key }),
      );
    }
    const result: Record<string, unknown> = {};
    for (const [key, param] of Object.entries(known)) {
      const value = input[key];
      const refuse = (message: string): OpError =>
        wrongInput(message, because('invalid-parameter', { parameter: key, expected: param.expected }));
      if (value === undefined) {
        if (param.required) throw refuse(`${key} is required: expected ${param.expected}`);
        if (!param.unused) result[key] = param.fallback;
        continue;
      }
      const parsed = param.read(value);
      if (parsed === undefined) {
        // Secret values are left out, because errors are stored and shown to other users.
        const shown = is_secret.test(key) ? '(value not shown)' : shorten(value);
        throw refuse(`invalid ${key} ${shown}: expected ${param.expected}${notYet(key, value)}`);
      }
      if (!param.unused) result[key] = parsed;
    }
    return result as Parsed<S>;
  };
}

/** The hypervisors of Ganeti that Skein lacks. */
const without_driver = /^(lxc|chroot)$/;

/**
 * Returns an addition to the error message if the value is a hypervisor that is valid in Ganeti, so that the
 * user does not look for a typo.
 */
function notYet(key: string, value: unknown): string {
  if (!key.includes('hypervisor')) return '';
  const lacking = [value].flat().filter((one) => typeof one === 'string' && without_driver.test(one));
  return lacking.length === 0 ? '' : `; ${lacking.join(', ')} is not supported in this release`;
}

export function wrongInput(message: string, info?: ErrorInfo): OpError {
  return new OpError('OpPrereqError', message, 'wrong_input', info);
}

/** Refuses a parameter if its check has returned a problem. */
export function checkParameter(parameter: string, problem: string | null | undefined): void {
  if (problem) throw wrongInput(problem, invalidParameter(parameter));
}

/** A value for an error message: short, on one line. */
export function shorten(value: unknown): string {
  const hide = (key: string, one: unknown) =>
    is_secret.test(key) ? '(not shown)' : typeof one === 'string' ? redactUrls(one) : one;
  // Redact before truncating. A URL that is cut off before its @ could no longer be redacted.
  const shown = JSON.stringify(value, hide) ?? String(value);
  return shown.length > 80 ? `${shown.slice(0, 77)}...` : shown;
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function isScalar(value: unknown): boolean {
  return (
    value === null ||
    typeof value === 'boolean' ||
    // A process argument or environment variable cannot contain a NUL, and Node's error message for that
    // would reveal the value.
    (typeof value === 'string' && !value.includes('\0')) ||
    (typeof value === 'number' && Number.isFinite(value))
  );
}

function same(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/**
 * Returns the known name that has the longest common prefix with `wrong`, if that prefix is at least half of
 * the name. Otherwise returns null.
 */
function nearest(wrong: string, names: readonly string[]): string | null {
  const shared = (other: string): number => {
    let count = 0;
    while (count < other.length && other[count] === wrong[count]) count++;
    return count;
  };
  const best = [...names].sort((a, b) => shared(b) - shared(a))[0];
  return best !== undefined && shared(best) * 2 >= best.length ? best : null;
}
