/**
 * Opcode parameters as a table: name, type, default. From the table comes the parser, which refuses what it
 * does not know, by name, with the value and what was expected; it never guesses and never ignores.
 *
 * Ganeti's clients send every parameter, defaults included. A parameter of Ganeti's that Skein does not offer
 * (yet) is therefore accepted with the values that change nothing (`only`), and refused with any other.
 */

import type { Params } from '../config/model.ts';
import { because, type ErrorInfo, invalidParameter } from '../errors/error-info.ts';
import { redactUrls } from '../text/redact.ts';
import type { Opcode, OpInput } from './types.ts';
import { OpError } from './types.ts';

export interface Param<T> {
  /** Completes "expected …". */
  readonly expected: string;
  /** The value as the opcode gets it; undefined when it is not acceptable. */
  readonly read: (value: unknown) => T | undefined;
  readonly required: boolean;
  readonly fallback?: T;
  /** Parameters of that name are checked and then dropped. */
  readonly unused?: true;
  /** JSON Schema that whatever is acceptable fits. Absent: `expected` alone says it. */
  readonly schema?: object;
}

/** Names of parameters whose values are not repeated. */
const is_secret = /_(private|secret)/;

type Table = { readonly [name: string]: Param<unknown> };
export type Parsed<S extends Table> = { readonly [K in keyof S]: S[K] extends Param<infer T> ? T : never };

function required<T>(expected: string, read: Param<T>['read'], schema: object = {}): Param<T> {
  return { expected, read, required: true, schema };
}

/** Absent means `fallback`. */
export function optional<T>(param: Param<T>, fallback: T): Param<T> {
  return { ...param, required: false, fallback };
}

/** Absent, or given as null, means null. */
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

/** Whoever uses it checks it. */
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

/** As {@link only}, for what has no use here at all, and says why. */
export function idle(why: string, ...values: readonly unknown[]): Param<null> {
  const shown = values.map((value) => JSON.stringify(value)).join(' or ');
  return { ...only(...values), expected: `${shown}: ${why}` };
}

/** What every opcode takes. */
const base: Table = {
  /** Whoever runs the op sees to it (dry-run.ts). */
  dry_run: { ...nullable(flag), unused: true },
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

/** A key that no JSON has: a parser hands its table to the function under it. */
const tell_table = Symbol('tell_table');

/**
 * The table that an opcode reads its input by: asked of its parser, so that there is no second one to keep
 * alike.
 */
export function paramsOf(opcode: Opcode<unknown>): Table {
  const tables: Table[] = [];
  try {
    opcode.parse({ OP_ID: opcode.id, [tell_table]: (table: Table) => tables.push(table) });
  } catch (error) {
    // Most refuse an input without parameters.
    if (!(error instanceof OpError)) throw error;
  }
  if (tables[0] === undefined) throw new Error(`${opcode.id} is not read by a table`);
  return tables[0];
}

/** Parses an opcode by its table. Throws {@link OpError} `wrong_input`. */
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
        // What is secret is not repeated: errors are kept, and shown to others.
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

/** Tells what is right for Ganeti from a slip of the pen. */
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
  // A URL that is cut off before its @ could no longer be redacted.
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
    // No argument and no environment holds a NUL, and Node's refusal of one repeats the value.
    (typeof value === 'string' && !value.includes('\0')) ||
    (typeof value === 'number' && Number.isFinite(value))
  );
}

function same(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/** The known name that shares the longest beginning, if that is at least half of it. */
function nearest(wrong: string, names: readonly string[]): string | null {
  const shared = (other: string): number => {
    let count = 0;
    while (count < other.length && other[count] === wrong[count]) count++;
    return count;
  };
  const best = [...names].sort((a, b) => shared(b) - shared(a))[0];
  return best !== undefined && shared(best) * 2 >= best.length ? best : null;
}
