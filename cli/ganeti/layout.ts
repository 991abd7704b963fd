/**
 * Lays out text exactly like Ganeti's `info` commands, including the trailing space after a colon that has no
 * value. This module does no I/O.
 */
import { pythonText } from './job-lines.ts';

const isPlain = (value: unknown): boolean => typeof value !== 'object' || value === null;

/** Formats a value on a single line, by escaping line breaks. */
const textOf = (value: unknown): string => pythonText(value).replaceAll('\n', '\\n');

const indented = (line: string): string => `  ${line}`;

/** Formats objects as `key: value` and lists as `- item`. Each level is indented by two more spaces. */
export function layoutLines(value: unknown): readonly string[] {
  if (isPlain(value)) return [textOf(value)];
  if (Array.isArray(value))
    return value.flatMap((item) => {
      const [first = '', ...rest] = layoutLines(item);
      return [`- ${first}`, ...rest.map(indented)];
    });
  return Object.entries(value as object).flatMap(([key, item]) =>
    isPlain(item) ? [`${key}: ${textOf(item)}`] : [`${key}: `, ...layoutLines(item).map(indented)],
  );
}
