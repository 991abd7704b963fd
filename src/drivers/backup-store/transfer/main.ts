/**
 * The process that moves the data of one backup file, so that neither hashing nor a hung share holds up the
 * agent. It reads its job from standard input, and prints a line of JSON whenever it has made progress and
 * when it ends.
 */

import { writeSync } from 'node:fs';
import { json } from 'node:stream/consumers';
import { namedSystemError } from '../../../errors/disk-full.ts';
import { type ErrorInfo, infoOf } from '../../../errors/error-info.ts';
import type { Assembly } from '../types.ts';
import { assemble } from './assemble.ts';
import { type ChecksumSource, checkChecksums } from './checksum-file.ts';
import { type DifferencesJob, differences } from './differences.ts';
import { type DigestJob, digest } from './digest.ts';
import { type LoadJob, load } from './load.ts';
import { type SaveJob, save } from './save.ts';
import { type RestJob, sendRest } from './send-rest.ts';

export type TransferJob =
  | { readonly save: SaveJob }
  | { readonly rest: RestJob }
  | { readonly assemble: Assembly }
  | { readonly digest: DigestJob }
  | { readonly differences: DifferencesJob }
  | { readonly load: LoadJob }
  | { readonly checksums: ChecksumSource };

export type TransferLine =
  | { readonly progress: readonly [done_bytes: number, total_bytes: number] }
  | { readonly result: unknown }
  | { readonly error: string; readonly info: ErrorInfo };

const report_interval_ms = 200;
let reported_ms = 0;

const print = (line: TransferLine): number => writeSync(1, `${JSON.stringify(line)}\n`);

function report(done_bytes: number, total_bytes: number): void {
  if (performance.now() - reported_ms < report_interval_ms) return;
  reported_ms = performance.now();
  print({ progress: [done_bytes, total_bytes] });
}

function run(job: TransferJob): Promise<unknown> {
  if ('checksums' in job) return checkChecksums(job.checksums, () => report(0, 0));
  if ('differences' in job) return differences(job.differences, () => report(0, 0));
  if ('digest' in job) return digest(job.digest, () => report(0, 0));
  if ('rest' in job) return sendRest(job.rest, report);
  if ('assemble' in job) return assemble(job.assemble, report);
  return 'save' in job ? save(job.save, report) : load(job.load, report);
}

try {
  const job = (await json(process.stdin)) as TransferJob;
  print({ result: await run(job) });
  process.exit(0);
} catch (error) {
  print({ error: namedSystemError(error).message, info: infoOf(error) });
  // Kill the whole process group. After an ordinary exit, rclone would take the end of its input for the end
  // of the file, and would store an incomplete file.
  process.kill(0, 'SIGKILL');
}
