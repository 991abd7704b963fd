/**
 * Parses query filters in Ganeti's text syntax, such as `status == "running" and "web" in tags`, into the
 * wire format, which consists of nested lists that begin with an operator. The grammar is:
 *
 *     expression  and-part { "or" and-part }
 *     and-part    not-part { "and" not-part }
 *     not-part    "not" not-part | "(" expression ")" | condition
 *     condition   FIELD | FIELD == VALUE | FIELD =~ m/PATTERN/flags | FIELD =* "GLOB"
 *                 | VALUE [ "not" ] "in" FIELD
 */
import { compilePattern, globPattern } from './pattern.ts';
import { QueryBudget } from './query-limits.ts';
import { QueryError, type QueryFilter } from './types.ts';

const max_chars = 10_000;
const max_levels = 100;

const word = /[A-Za-z][A-Za-z0-9_/.]*/y;
const whole_number = /[-+]?\d+(?![\w.])/y;
const quoted = /"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'/sy;
const operator = /==|!=|<=|>=|<|>|=~|!~|=\*|!\*/y;
const space = /\s*/y;
/**
 * Matches a regular expression between two equal delimiters, followed by its flags. A backslash escapes the
 * delimiter.
 */
const pattern =
  /m?(?:\/((?:[^/\\]|\\.)*)\/|#((?:[^#\\]|\\.)*)#|\^((?:[^^\\]|\\.)*)\^|\|((?:[^|\\]|\\.)*)\|)([A-Za-z]*)/sy;
const keywords: ReadonlySet<string> = new Set(['and', 'or', 'not', 'in']);

const not = (filter: QueryFilter): QueryFilter => ['!', filter];

/** @throws QueryError that names the position of the syntax error. */
export function parseFilter(text: string): QueryFilter {
  if (text.length > max_chars)
    throw new QueryError(`the filter has ${text.length} characters: expected at most ${max_chars}`);
  let at = 0;
  let level = 0;
  const budget = new QueryBudget();

  const skipSpace = (): number => {
    space.lastIndex = at;
    space.exec(text);
    at = space.lastIndex;
    return at;
  };
  const fail = (expected: string, place = skipSpace()): never => {
    const rest = text.slice(place, place + 20);
    const found =
      rest === '' ? 'the end of the filter' : `${JSON.stringify(rest)}${text.length > place + 20 ? '…' : ''}`;
    throw new QueryError(`filter, character ${place + 1}: found ${found}, expected ${expected}`);
  };
  /** Consumes and returns the next token if it matches `form`, and otherwise returns null. */
  const take = (form: RegExp): RegExpExecArray | null => {
    form.lastIndex = skipSpace();
    const found = form.exec(text);
    if (found) at = form.lastIndex;
    return found;
  };
  const takeWord = (wanted: string): boolean => {
    const before = at;
    if (take(word)?.[0] === wanted) return true;
    at = before;
    return false;
  };
  const takeSign = (sign: string): boolean => {
    if (text[skipSpace()] !== sign) return false;
    at += 1;
    return true;
  };

  const takeField = (): string | null => {
    const before = at;
    const found = take(word)?.[0];
    if (found !== undefined && !keywords.has(found)) return found;
    at = before;
    return null;
  };
  const takeText = (): string | null => {
    const found = take(quoted);
    return found === null ? null : (found[1] ?? found[2] ?? '').replaceAll(/\\(.)/gs, '$1');
  };
  const takeValue = (): string | number | null => {
    const number = take(whole_number);
    return number === null ? takeText() : Number(number[0]);
  };
  const needPattern = (): string => {
    const start = skipSpace();
    const found = take(pattern) ?? fail('a regular expression, such as m/^web/i');
    const [, slash, hash, caret, bar, flags = ''] = found;
    const [sign, inner = ''] = (
      [
        ['/', slash],
        ['#', hash],
        ['^', caret],
        ['|', bar],
      ] as const
    ).find(([, one]) => one !== undefined)!;
    if (/[^is]/.test(flags)) fail('only the flags i and s after the regular expression', at - flags.length);
    const whole = `${flags === '' ? '' : `(?${flags})`}${inner.replaceAll(`\\${sign}`, sign)}`;
    try {
      compilePattern(whole, budget);
    } catch (error) {
      fail(`a regular expression (${(error as Error).message})`, start);
    }
    return whole;
  };

  const condition = (): QueryFilter => {
    const value = takeValue();
    if (value !== null) {
      const negated = takeWord('not');
      if (!takeWord('in')) fail(`${negated ? '' : '"not in" or '}"in" and a field name after the value`);
      const contains = ['=[]', takeField() ?? fail('a field name'), value];
      return negated ? not(contains) : contains;
    }
    const field = takeField() ?? fail('a field, a value, "not" or "("');
    const sign = take(operator)?.[0];
    switch (sign) {
      case undefined:
        if (text[skipSpace()] === '=') fail(`"==" to compare, as in ${field} == "VALUE"`);
        return ['?', field];
      case '=~':
        return ['=~', field, needPattern()];
      case '!~':
        return not(['=~', field, needPattern()]);
      case '=*':
      case '!*': {
        const glob = ['=~', field, globPattern(takeText() ?? fail('a quoted pattern, such as "web*"'))];
        return sign === '=*' ? glob : not(glob);
      }
      default:
        return [sign, field, takeValue() ?? fail('a quoted string, such as "running", or an integer')];
    }
  };
  const notPart = (): QueryFilter => {
    level += 1;
    if (level > max_levels) fail(`no more than ${max_levels} levels`);
    let part: QueryFilter;
    if (takeWord('not')) {
      part = not(notPart());
    } else if (takeSign('(')) {
      part = expression();
      if (!takeSign(')')) fail('")", "and" or "or"');
    } else {
      part = condition();
    }
    level -= 1;
    return part;
  };
  const joined = (sign: '&' | '|', between: string, next: () => QueryFilter): QueryFilter => {
    const parts = [next()];
    while (takeWord(between)) parts.push(next());
    return parts.length === 1 ? parts[0]! : [sign, ...parts];
  };
  const expression = (): QueryFilter => joined('|', 'or', () => joined('&', 'and', notPart));

  const filter = expression();
  if (skipSpace() < text.length) fail('"and", "or" or the end of the filter');
  return filter;
}
