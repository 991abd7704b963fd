/** Refuses comments that are wider than the formatter's limit, because the formatter does not wrap them. */
import biome from '../biome.json' with { type: 'json' };
import { blanked, type Violation } from './boundaries.ts';

const max_columns: number = biome.formatter.lineWidth;

/** Returns every line of one file that is too wide and has a comment. */
export function checkCommentWidth(path: string, source: string): readonly Violation[] {
  const code_lines = blanked(source).split('\n');
  return source.split('\n').flatMap((text, index) => {
    if (text.length <= max_columns) return [];
    // Strings keep their quotes in the blanked code, so `//` inside a string does not count.
    const after_code = text.slice(code_lines[index]!.trimEnd().length).trimStart();
    if (!/^(\/\/|\/\*|\* )/.test(after_code) && !/^\s*\{\/\*/.test(text)) return [];
    const message = `this comment ends in column ${text.length}: wrap it at ${max_columns}`;
    return [{ file: path, line: index + 1, message }];
  });
}
