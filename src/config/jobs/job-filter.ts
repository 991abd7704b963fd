/**
 * Compiles the predicates of a job filter (Ganeti's gnt-filter) into a function that tests whether a job
 * matches. The code has no side effects.
 *
 * A comparison is only true if the field exists and has the same type as the value. `!=` is the negation of
 * `==`. Regular expressions run in time that is linear in the length of the text.
 */
import { RE2JS } from 're2js';
import { refuse, shown } from '../store/refused.ts';
import { opcodeReasons, type ReasonTrail, type SubmittedJob } from './reason-trail.ts';

type Fields = { readonly [name: string]: unknown };
type Test = (fields: Fields) => boolean;
type Subject = SubmittedJob & { readonly reason: ReasonTrail };

const max_levels = 20;
const max_parts = 1_000;
const max_pattern_chars = 1_000;

/**
 * For each kind of predicate, the records of a job that it tests. The predicate is true if at least one
 * record matches.
 */
const subjects: { readonly [kind: string]: (job: Subject) => readonly Fields[] } = {
  jobid: ({ id }) => [{ id }],
  opcode: ({ ops }) => ops.map(({ input }) => input),
  reason: (job) =>
    [...job.reason, ...opcodeReasons(job)].map(([source, text, timestamp]) => ({
      source,
      reason: text,
      timestamp,
    })),
};

const orders: { readonly [operator: string]: (order: number) => boolean } = {
  '==': (order) => order === 0,
  '=': (order) => order === 0,
  '<': (order) => order < 0,
  '<=': (order) => order <= 0,
  '>': (order) => order > 0,
  '>=': (order) => order >= 0,
};

function invalid(part: unknown, expected: string): never {
  return refuse('invalid', `filter predicate ${shown(part)}: expected ${expected}`);
}

export interface CompiledFilter {
  (job: Subject): boolean;
  /**
   * The number of expression parts plus the number of instructions in the regular expressions. The time to
   * test a job is proportional to it.
   */
  readonly size: number;
}

/**
 * Compiles a job filter.
 * @param max_size A larger filter is refused as soon as its size exceeds this. Filters in Raft log entries
 * are checked without a limit.
 * @throws Refused `invalid` if a predicate is malformed
 */
export function compileJobFilter(
  {
    predicates,
    watermark,
  }: {
    readonly predicates: readonly (readonly [string, unknown])[];
    readonly watermark: number;
  },
  max_size = Number.POSITIVE_INFINITY,
): CompiledFilter {
  let parts = 0;
  let size = 0;

  function grow(more: number): void {
    size += more;
    if (size > max_size)
      refuse(
        'full',
        `the job filter is too complex: there is room for ${Math.max(0, max_size)} parts and instructions of regular expressions; simplify it, or delete other filters`,
      );
  }

  function compile(part: unknown, level: number): Test {
    if (!Array.isArray(part)) return invalid(part, 'a list such as ["==", FIELD, VALUE]');
    parts += 1;
    if (level > max_levels || parts > max_parts)
      return invalid(part, `at most ${max_levels} levels and ${max_parts} parts`);
    grow(1);
    const [operator, ...operands] = part as readonly unknown[];
    if (operator === '&' || operator === '|') {
      const inner = operands.map((each) => compile(each, level + 1));
      return operator === '&'
        ? (fields) => inner.every((test) => test(fields))
        : (fields) => inner.some((test) => test(fields));
    }
    if (operator === '!' && operands.length === 1) {
      const inner = compile(operands[0], level + 1);
      return (fields) => !inner(fields);
    }
    const [field, given] = operands;
    if (typeof field !== 'string') return invalid(part, 'the name of a field after its operator');
    const fieldOf = (fields: Fields) => (Object.hasOwn(fields, field) ? fields[field] : undefined);
    if (operator === '?' && operands.length === 1) return (fields) => isTrue(fieldOf(fields));
    if (operands.length !== 2) return invalid(part, 'an operator, a field and a value');
    const wanted = field === 'id' && given === 'watermark' ? watermark : given;
    if (operator === '=~') {
      const compiled = pattern(part, wanted);
      grow(compiled.programSize());
      return (fields) => {
        const value = fieldOf(fields);
        return typeof value === 'string' && compiled.matcher(value).find();
      };
    }
    if (operator === '=[]')
      return (fields) => {
        const value = fieldOf(fields);
        return Array.isArray(value) && value.includes(wanted);
      };
    if (operator === '!=') return (fields) => fieldOf(fields) !== wanted;
    const holds =
      typeof operator === 'string' && Object.hasOwn(orders, operator) ? orders[operator] : undefined;
    if (holds === undefined)
      return invalid(part, `one of & | ! ? ${Object.keys(orders).join(' ')} != =~ =[] as the first element`);
    return (fields) => {
      const value = fieldOf(fields);
      if (typeof value !== typeof wanted || value === undefined || value === null || wanted === null)
        return false;
      return holds(value === wanted ? 0 : (value as number) < (wanted as number) ? -1 : 1);
    };
  }

  const tests = predicates.map((predicate) => {
    const [kind, expression] = predicate;
    const subjectsOf = Object.hasOwn(subjects, kind) ? subjects[kind] : undefined;
    if (subjectsOf === undefined)
      return invalid(predicate, `one of ${Object.keys(subjects).join(', ')} as the first element`);
    const test = compile(expression, 0);
    return (job: Subject) => subjectsOf(job).some(test);
  });
  return Object.assign((job: Subject) => tests.every((test) => test(job)), { size });
}

const stored = new WeakMap<object, CompiledFilter>();

/** Compiles each filter of the state only once. */
export function compileStoredFilter(filter: Parameters<typeof compileJobFilter>[0]): CompiledFilter {
  if (!stored.has(filter)) stored.set(filter, compileJobFilter(filter));
  return stored.get(filter)!;
}

function pattern(part: unknown, text: unknown): RE2JS {
  if (typeof text !== 'string' || text.length > max_pattern_chars)
    return invalid(part, `a regular expression of at most ${max_pattern_chars} characters`);
  try {
    return RE2JS.compile(text);
  } catch (error) {
    return invalid(part, `a regular expression (${(error as Error).message})`);
  }
}

/** Whether a value counts as true in Ganeti, where empty lists and objects are false. */
function isTrue(value: unknown): boolean {
  return typeof value === 'object' && value !== null ? Object.keys(value).length > 0 : Boolean(value);
}
