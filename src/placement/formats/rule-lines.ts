/**
 * Finds the lines of a file in Ganeti's text format that contain invalid or conflicting placement rule tags,
 * for error messages.
 */
import type { RuleError } from '../rules/failure-domains.ts';
import { sectionsOf } from './text-format.ts';

const sections = ['group', 'node', 'instance', 'tag'] as const;

/** Returns a text such as `line 7` or `lines 7 and 8`, or an empty string if no line matches. */
export function ruleLines(text: string, { objects, tags }: Pick<RuleError, 'objects' | 'tags'>): string {
  const found: number[] = [];
  for (const [at, rows] of sectionsOf(text).entries()) {
    const kind = sections[at];
    for (const row of rows) {
      const named = objects.includes(`${kind} ${row.fields[0]}`);
      if (kind === 'tag' ? tags.includes(row.text) : named) found.push(row.line);
    }
  }
  if (found.length === 0) return '';
  return found.length === 1
    ? `line ${found[0]}`
    : `lines ${found.slice(0, -1).join(', ')} and ${found.at(-1)}`;
}
