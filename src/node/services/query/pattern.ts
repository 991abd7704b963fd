/**
 * Compiles the regular expressions and globs that users supply. Matching takes time linear in the length of
 * the text.
 */
import { RE2JS } from 're2js';
import { QueryBudget, query_limits } from './query-limits.ts';
import { QueryError } from './types.ts';

/**
 * Returns whether the text contains a match of the pattern.
 * @throws QueryError if the match would take too long.
 */
export type Matcher = (text: string) => boolean;

/**
 * Matches the parts of a regular expression that are slow to compile: a repetition count such as `{3,5}`, a
 * Unicode class, and a character range that may end far beyond ASCII.
 */
const costly_part = /(\)|\\E)?\{(\d+)(?:,(\d*))?\}|\\[pP]|-(?:\\x\{|[^\0-\xff])/g;
const sizes = { pattern: 20, unicode_class: 100, folded_range: 2_500 } as const;

/**
 * An upper estimate of the work of compiling. A count after a group is taken to repeat all that comes before
 * it.
 */
function estimatedSize(pattern: string): number {
  const folds_case = /\(\?[a-zA-Z]*i/.test(pattern);
  let size = 0;
  let tables = 0;
  let counted = 0;
  for (const { 0: part, 1: group, 2: least, 3: most, index } of pattern.matchAll(costly_part)) {
    if (least === undefined) {
      if (part.startsWith('\\')) tables += sizes.unicode_class;
      else if (folds_case) tables += sizes.folded_range;
      continue;
    }
    const count = Math.max(1, Number(least), Number(most ?? 0));
    size += index - counted;
    size = group === undefined ? size + 2 * count : (size + 1) * count;
    counted = index + part.length;
  }
  return sizes.pattern + size + tables + pattern.length - counted;
}

/**
 * @throws QueryError if the pattern is invalid or too large, or uses features that need unbounded time (back
 * references and lookaround).
 */
export function compilePattern(pattern: string, budget: QueryBudget = new QueryBudget()): Matcher {
  const { pattern_chars, match_steps } = query_limits;
  if (pattern.length > pattern_chars)
    throw new QueryError(
      `a regular expression has ${pattern.length} characters: expected at most ${pattern_chars}`,
    );
  budget.addPattern(estimatedSize(pattern));
  let compiled: RE2JS;
  try {
    compiled = RE2JS.compile(pattern);
  } catch (error) {
    throw new QueryError(`invalid regular expression "${pattern}": ${(error as Error).message}`);
  }
  const size = compiled.programSize();
  return (text) => {
    const steps = size * text.length;
    if (steps > match_steps)
      throw new QueryError(
        `a regular expression is too large to be matched with a text of ${text.length} characters: use a shorter one`,
      );
    // Charge only a fraction of the steps to the query's budget, because most matches take far fewer steps
    // than the worst case.
    budget.spend(8 + steps / 8);
    return compiled.matcher(text).find();
  };
}

export function isGlob(text: string): boolean {
  return /[*?]/.test(text);
}

/**
 * Converts a glob to a regular expression by Ganeti's rules for host names: `*` and `?` do not match a dot,
 * and it is enough to match the leading labels of a name.
 */
export function globPattern(glob: string): string {
  const inner = glob
    .replaceAll(/[\\^$.|+()[\]{}]/g, '\\$&')
    .replaceAll('*', '[^.]*')
    .replaceAll('?', '[^.]');
  return `^${inner}(\\..*)?$`;
}
