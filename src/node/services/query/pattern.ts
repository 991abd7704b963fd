/** Regular expressions and globs of users. None of them can take more time than the text is long. */
import { RE2JS } from 're2js';
import { QueryError } from './types.ts';

const most_chars = 1_000;

/** @returns whether a text has what the pattern describes */
export type Matcher = (text: string) => boolean;

/** @throws QueryError when it is none, or uses what has no bound in time (back references, looking around) */
export function compilePattern(pattern: string): Matcher {
  if (pattern.length > most_chars)
    throw new QueryError(
      `a regular expression has ${pattern.length} characters: expected at most ${most_chars}`,
    );
  try {
    const compiled = RE2JS.compile(pattern);
    return (text) => compiled.matcher(text).find();
  } catch (error) {
    throw new QueryError(`invalid regular expression "${pattern}": ${(error as Error).message}`);
  }
}

export function isGlob(text: string): boolean {
  return /[*?]/.test(text);
}

/**
 * The regular expression of a glob, by Ganeti's rules for host names: `*` and `?` stand for no dot, and the first parts of
 * a name are enough.
 */
export function globPattern(glob: string): string {
  const inner = glob
    .replaceAll(/[\\^$.|+()[\]{}]/g, '\\$&')
    .replaceAll('*', '[^.]*')
    .replaceAll('?', '[^.]');
  return `^${inner}(\\..*)?$`;
}
