/** In which lines of Ganeti's text format the tags are that cannot be read, or be kept together. */
import type { RuleError } from '../rules/failure-domains.ts';
import { sectionsOf } from './text-format.ts';

const sections = ['group', 'node', 'instance', 'tag'] as const;

/** `line 7`, `lines 7 and 8`; '' if they are in none. */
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
