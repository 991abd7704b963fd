/**
 * The record of test results: a folder with one file of JSON lines for each run. It names no machine and no
 * path outside of the checkout, so two records are merged by copying their files into one folder.
 */
import { randomUUID } from 'node:crypto';
import { appendFileSync, globSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';

const result_schema = z.object({
  /** The git tree of what was tested, with the changes that were not committed. */
  source: z.string(),
  path: z.string(),
  passed: z.boolean(),
  ended: z.iso.datetime(),
  seconds: z.number(),
  /** Undefined if the machine could not measure the CPU time. */
  cpu_seconds: z.number().optional(),
});

export type Result = Readonly<z.infer<typeof result_schema>>;

function parseLine(line: string): readonly Result[] {
  try {
    return [result_schema.parse(JSON.parse(line))];
  } catch {
    // A run that was killed may leave half a line. That line's test file then runs again.
    return [];
  }
}

/** Reads all results, oldest first. */
export function readRecord(dir: string): readonly Result[] {
  return globSync('*.jsonl', { cwd: dir })
    .flatMap((name) => readFileSync(join(dir, name), 'utf8').split('\n'))
    .flatMap(parseLine)
    .sort((a, b) => Date.parse(a.ended) - Date.parse(b.ended));
}

/** Returns a function that adds a result to the file of this run. */
export function recorder(dir: string): (result: Result) => void {
  const file = join(dir, `${new Date().toISOString().slice(0, 10)}-${randomUUID()}.jsonl`);
  return (result) => {
    mkdirSync(dir, { recursive: true });
    appendFileSync(file, `${JSON.stringify(result)}\n`, { flush: true });
  };
}

/**
 * Returns whether each file passed when it last ran on the tree `source`, or on any tree if `source` is
 * undefined.
 */
export function verdicts(record: readonly Result[], source?: string): ReadonlyMap<string, boolean> {
  return new Map(
    record
      .filter((result) => source === undefined || result.source === source)
      .map(({ path, passed }) => [path, passed]),
  );
}
