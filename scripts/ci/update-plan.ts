/** Writes measured figures into the text of test/plan.ts, whose table has one line for each file. */
import type { Result } from './record.ts';

const figures = /^( {2}'([^']+)': \{ )seconds: \d+(?:, cpu_seconds: \d+)?(.*)$/gm;

/**
 * Updates each row with the times of its latest passed result that has a CPU time. Rows without such a
 * result, and rows with `varies: true`, are unchanged.
 */
export function withMeasurements(text: string, record: readonly Result[]): string {
  const usable = record.filter(({ passed, cpu_seconds }) => passed && cpu_seconds !== undefined);
  const latest = new Map(usable.map((result) => [result.path, result]));
  return text.replace(figures, (line: string, start: string, path: string, rest: string) => {
    const result = latest.get(path);
    if (result?.cpu_seconds === undefined || rest.includes('varies: true')) return line;
    return `${start}seconds: ${Math.ceil(result.seconds)}, cpu_seconds: ${Math.ceil(result.cpu_seconds)}${rest}`;
  });
}
