/** The layout of Ganeti's `info` commands, down to the blank after a colon that has no value. Pure. */
import { pythonText } from './job-lines.ts';

const isPlain = (value: unknown): boolean => typeof value !== 'object' || value === null;

/** A value stays on its line. */
const textOf = (value: unknown): string => pythonText(value).replaceAll('\n', '\\n');

const indented = (line: string): string => `  ${line}`;

/** Objects as `key: value` and lists as `- item`, each level two blanks further in. */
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
