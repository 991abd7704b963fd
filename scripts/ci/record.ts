/**
 * The record has the latest result of each test file, as one line of JSON. It is committed, so a run can be
 * continued in any checkout. Only this module writes it.
 */
import { hash } from 'node:crypto';
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const record_path = 'test/record.jsonl';

export interface Result {
  readonly path: string;
  /** The hash of what the file depended on (inputs.ts). */
  readonly key: string;
  readonly passed: boolean;
  readonly ended: string;
  /** In the record, the times are those of the latest pass, because a failure may end a file early. */
  readonly seconds?: number | undefined;
  readonly cpu_seconds?: number | undefined;
  /** The key with which the file last failed. It stays after a pass, which reveals a flaky file. */
  readonly failed_key?: string | undefined;
}

export type Results = ReadonlyMap<string, Result>;

/** Each line ends with a checksum, so that an edited figure is noticed. */
function lineOf({ path, key, passed, ended, seconds, cpu_seconds, failed_key }: Result): string {
  const fields = { path, key, passed, ended, seconds, cpu_seconds, failed_key };
  return JSON.stringify({ ...fields, checksum: hash('sha256', JSON.stringify(fields)).slice(0, 8) });
}

function parse(line: string): Result | undefined {
  try {
    const result = JSON.parse(line) as Result;
    return lineOf(result) === line ? result : undefined;
  } catch {
    return undefined;
  }
}

function linesOf(root: string): readonly string[] {
  const path = join(root, record_path);
  return existsSync(path) ? (readFileSync(path, 'utf8').match(/[^\r\n]+/g) ?? []) : [];
}

/** The lines that the runner did not write. They count for nothing. */
export function damagedLines(root: string): readonly string[] {
  return linesOf(root).filter((line) => parse(line) === undefined);
}

function combine(earlier: Result | undefined, later: Result): Result {
  const { seconds, cpu_seconds } = later.passed ? later : (earlier ?? later);
  const has_failed_before = earlier?.failed_key === later.key;
  const failed_key =
    !later.passed || has_failed_before ? later.key : (later.failed_key ?? earlier?.failed_key);
  return { ...later, seconds, cpu_seconds, failed_key };
}

/** Reads the record. A merge of two branches may leave several lines for a file, which are combined. */
export function readRecord(root: string): Map<string, Result> {
  const record = new Map<string, Result>();
  const results = linesOf(root).flatMap((line) => parse(line) ?? []);
  for (const result of results.sort((a, b) => Date.parse(a.ended) - Date.parse(b.ended)))
    record.set(result.path, combine(record.get(result.path), result));
  return record;
}

export function addResult(root: string, result: Omit<Result, 'ended' | 'failed_key'>): void {
  const record = readRecord(root);
  const whole = (seconds?: number): number | undefined =>
    result.passed && seconds !== undefined ? Math.ceil(seconds) : undefined;
  const times = { seconds: whole(result.seconds), cpu_seconds: whole(result.cpu_seconds) };
  const ended = new Date().toISOString();
  record.set(result.path, combine(record.get(result.path), { ...result, ...times, ended }));
  const lines = [...record.values()].map((each) => `${lineOf(each)}\n`);
  const path = join(root, record_path);
  writeFileSync(`${path}.${process.pid}`, lines.sort().join(''), { flush: true });
  renameSync(`${path}.${process.pid}`, path);
}
