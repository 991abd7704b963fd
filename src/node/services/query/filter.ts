/**
 * Compiles filters in Ganeti's wire format, which consists of nested lists that begin with an operator. A
 * filter is compiled once for each query.
 *
 * A comparison is false if the object has no value for the field. The exception is `!=`, which is the
 * opposite of `==`. This differs from Ganeti, where such an object passes every comparison.
 */
import { canonical } from '../../../config/networks/addresses.ts';
import { normalizeName } from '../../../config/validate.ts';
import { runAtOnce, type Steps } from '../../base/api/paced.ts';
import { type Field, offline } from './field.ts';
import { compilePattern } from './pattern.ts';
import { QueryBudget } from './query-limits.ts';
import { QueryError, type QueryFilter } from './types.ts';

type Predicate<Row> = (row: Row) => boolean;
/** A compiled filter: one condition, or all or any of several parts. `negated` reverses its result. */
type Part<Row> = { readonly negated: boolean } & (
  | { readonly holds: Predicate<Row> }
  | { readonly any: boolean; readonly parts: readonly Part<Row>[] }
);
/** Tests a field's value. It is only called for values that exist. */
type Test = (value: unknown) => boolean;

const max_levels = 100;
const max_parts = 10_000;
/** The costs of reading a field and of normalizing an address, measured in comparisons. */
const getter_cost = 64;
const address_cost = 32;

const orders: ReadonlyMap<unknown, (order: number) => boolean> = new Map([
  ['==', (order: number) => order === 0],
  ['=', (order) => order === 0],
  ['!=', (order) => order === 0],
  ['<', (order) => order < 0],
  ['<=', (order) => order <= 0],
  ['>', (order) => order > 0],
  ['>=', (order) => order >= 0],
]);
const operators = ['&', '|', '!', '?', ...orders.keys(), '=~', '=[]'];

const shown = (value: unknown): string => {
  const text = JSON.stringify(value) ?? String(value);
  return text.length > 60 ? `${text.slice(0, 60)}…` : text;
};

/** Returns whether a value is true by Ganeti's rules, in which empty lists and objects are false. */
function isTrue(value: unknown): boolean {
  if (Array.isArray(value)) return value.length > 0;
  return typeof value === 'object' && value !== null ? Object.keys(value).length > 0 : Boolean(value);
}

function isHostname(name: string, wanted: string): boolean {
  return name === wanted || (wanted !== '' && name.startsWith(`${wanted}.`));
}

/** Fields whose values are MAC or IP addresses, or lists of them. */
const address_field =
  /^((nic\.)?(ips?|macs?|addresses)(\/\d+)?|address|[ps]ip|master_ip|gateway6?|network6|mac_prefix)$/;

/** Normalizes a host name or an address to the form in which the field stores its values. */
function spelling<T>({ name, compared }: Field<never>, value: T): T | string {
  if (typeof value !== 'string') return value;
  if (compared === 'hostname') return normalizeName(value);
  return address_field.test(name) ? canonical(value.toLowerCase()) : value;
}

const spellingCost = ({ name }: Field<never>): number => (address_field.test(name) ? address_cost : 1);

function comparison(operator: unknown, field: Field<never>, typed: unknown, budget: QueryBudget): Test {
  const { name, compared } = field;
  const wanted = spelling(field, typed);
  if (typeof wanted !== 'string' && typeof wanted !== 'number')
    throw new QueryError(`filter: ${name} is compared with ${shown(wanted)}: expected a string or a number`);
  const holds = orders.get(operator)!;
  const by_hostname = compared === 'hostname' && ['==', '=', '!='].includes(operator as string);
  const cost = spellingCost(field) - 1;
  return (found) => {
    budget.spend(cost);
    const value =
      compared === 'moment'
        ? (found as readonly unknown[])[0]
        : compared === 'hostname'
          ? found
          : spelling(field, found);
    if (typeof value !== typeof wanted)
      throw new QueryError(
        `filter: ${name} is ${shown(value)}, which cannot be compared with ${shown(wanted)}`,
      );
    if (by_hostname) return isHostname(value as string, wanted as string);
    return holds((value as typeof wanted) < wanted ? -1 : value === wanted ? 0 : 1);
  };
}

function match({ name }: Field<never>, pattern: unknown, budget: QueryBudget): Test {
  if (typeof pattern !== 'string')
    throw new QueryError(`filter: ${name} is matched with ${shown(pattern)}: expected a regular expression`);
  const matches = compilePattern(pattern, budget);
  return (value) => {
    if (typeof value === 'string') return matches(value);
    throw new QueryError(`filter: ${name} is ${shown(value)}, but only a string can be matched`);
  };
}

function member(field: Field<never>, typed: unknown, budget: QueryBudget): Test {
  const { name } = field;
  const cost = spellingCost(field);
  const wanted = spelling(field, typed);
  return (value) => {
    if (Array.isArray(value)) {
      budget.spend(value.length * cost);
      return value.some((each) => spelling(field, each) === wanted);
    }
    throw new QueryError(`filter: ${name} is ${shown(value)}, but only a list can contain ${shown(wanted)}`);
  };
}

function* evaluate<Row>(part: Part<Row>, row: Row, budget: QueryBudget): Steps<boolean> {
  if ('holds' in part) return part.holds(row) !== part.negated;
  for (const inner of part.parts) {
    // Simple conditions are evaluated inline, because creating a generator would cost more than most of them.
    const holds = 'holds' in inner ? inner.holds(row) !== inner.negated : yield* evaluate(inner, row, budget);
    budget.spend('holds' in inner ? 1 : 4);
    if (budget.takePause()) yield 0;
    if (holds === part.any) return holds !== part.negated;
  }
  return part.any === part.negated;
}

/** Reads the field once for a row, however many conditions name it. */
function rememberingGetter<Row>(field: Field<Row>, budget: QueryBudget): (row: Row) => unknown {
  let last: { readonly row: Row; readonly value: unknown } | undefined;
  return (row) => {
    if (last === undefined || last.row !== row) {
      budget.spend(getter_cost);
      last = { row, value: field.get(row) };
    }
    return last.value;
  };
}

export interface CompiledFilter<Row> {
  /** Tests a row without yielding. */
  readonly holds: Predicate<Row>;
  /** Tests a row, and yields whenever enough work has accumulated for this row and earlier ones. */
  test(row: Row): Steps<boolean>;
  /** Whether the filter uses a field that comes from the reports of the nodes. */
  readonly live: boolean;
}

/**
 * Compiles a filter.
 * @throws QueryError if the filter is malformed or names an unknown field. The compiled predicate also throws
 * it, for a value that cannot be compared.
 */
export function compileFilter<Row>(
  filter: QueryFilter,
  fields: ReadonlyMap<string, Field<Row>>,
  budget: QueryBudget = new QueryBudget(),
): CompiledFilter<Row> {
  const getters = new Map<Field<Row>, (row: Row) => unknown>();
  let parts = 0;
  let live = false;
  const fieldOf = (name: unknown): Field<Row> => {
    const found = typeof name === 'string' ? fields.get(name) : undefined;
    if (found) return found;
    throw new QueryError(`filter: unknown field ${shown(name)}`);
  };
  const compile = (part: unknown, level: number): Part<Row> => {
    if (!Array.isArray(part) || part.length === 0)
      throw new QueryError(
        `filter: invalid expression ${shown(part)}: expected a list such as ["==", FIELD, VALUE]`,
      );
    parts += 1;
    if (level > max_levels || parts > max_parts)
      throw new QueryError(`filter: expected at most ${max_levels} levels and ${max_parts} parts`);
    const [operator, ...operands] = part as readonly unknown[];
    const take = (count: number): void => {
      if (operands.length !== count)
        throw new QueryError(`filter: ${shown(part)}: expected ${count} after ${shown(operator)}`);
    };
    if (operator === '&' || operator === '|') {
      const inner = operands.map((one) => compile(one, level + 1));
      return { negated: false, any: operator === '|', parts: inner };
    }
    if (operator === '!') {
      take(1);
      const inner = compile(operands[0], level + 1);
      return { ...inner, negated: !inner.negated };
    }
    if (!operators.includes(operator as string))
      throw new QueryError(
        `filter: unknown operator ${shown(operator)}: expected one of ${operators.join(' ')}`,
      );
    take(operator === '?' ? 1 : 2);
    const field = fieldOf(operands[0]);
    live ||= field.live === true;
    const [, wanted] = operands;
    const test = (): Test => {
      if (operator === '?') return isTrue;
      if (operator === '=~') return match(field, wanted, budget);
      return operator === '=[]' ? member(field, wanted, budget) : comparison(operator, field, wanted, budget);
    };
    const passes = test();
    const get = getters.get(field) ?? rememberingGetter(field, budget);
    getters.set(field, get);
    const holds = (row: Row): boolean => {
      const value = get(row);
      return value !== undefined && value !== null && value !== offline && passes(value);
    };
    return { negated: operator === '!=', holds };
  };
  const whole: Part<Row> = { negated: false, any: true, parts: [compile(filter, 0)] };
  const test = (row: Row): Steps<boolean> => evaluate(whole, row, budget);
  return { holds: (row) => runAtOnce(test(row)), test, live };
}

/**
 * Uses indexes to narrow down the rows that a valid filter can match. The result includes every matching row,
 * possibly more than once. It is null if all rows must be tested.
 * @param equal Does the same for a single `==` comparison.
 */
export function* candidates<Row>(
  filter: unknown,
  equal: (field: unknown, value: unknown) => readonly Row[] | null,
): Steps<readonly Row[] | null> {
  const [operator, ...operands] = filter as readonly unknown[];
  if (operator === '==' || operator === '=') return equal(operands[0], operands[1]);
  // Only the first operand of `&` is used. Using a later one would hide rows from the earlier operands, which
  // may reject the query because of one of those rows.
  if (operator === '&' && operands.length > 0) return yield* candidates(operands[0], equal);
  if (operator !== '|') return null;
  const rows: Row[] = [];
  for (const operand of operands) {
    const found = yield* candidates(operand, equal);
    if (found === null) return null;
    for (const row of found) rows.push(row);
    yield 0;
  }
  return rows;
}
