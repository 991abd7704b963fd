/**
 * Uploads and downloads one file of an S3 bucket with rclone, over a link that may be slow or fail for a
 * while.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable, Writable } from 'node:stream';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { rcloneSaid, retryPauses } from '../rclone-failures.ts';
import type { RcloneEndpoint } from '../types.ts';
import { openTunnel } from './upload-tunnel.ts';

export interface Channel {
  readonly input: Writable;
  readonly output: Readable;
  /** Resolves when the other side has ended, with the reason if it has failed. */
  readonly ended: Promise<Error | null>;
}

/** S3 allows 10,000 parts in an upload. */
const max_parts = 9_900;
const min_part_mib = 8;
const max_parts_in_flight = 3;
/**
 * The memory budget for the parts in flight. rclone keeps each part in memory until it is stored, so fewer
 * parts are sent at a time if they are large.
 */
const buffer_mib = 256;
/**
 * The number of retries of an upload request. rclone doubles its pause from 30 ms, and goes through the
 * series twice, so the retries last for at least a minute.
 */
const upload_retries = 10;
/**
 * The lowest expected speed at which a service joins the uploaded parts. Some services copy the parts to join
 * them, and send nothing meanwhile.
 */
const slowest_join_mib_s = 128;
/**
 * An empty download is tried this many times before it is believed. If rclone cannot look a file up, it takes
 * the name for an empty folder and succeeds.
 */
const max_empty_downloads = 3;

function start({ program, env }: RcloneEndpoint, args: readonly string[]): Channel {
  const child = spawn(program, args, { env });
  let stderr_tail = '';
  child.stderr.on('data', (chunk: Buffer) => {
    stderr_tail = `${stderr_tail}${chunk}`.slice(-4_000);
  });
  // Ignore a broken pipe, because rclone's exit status explains the failure better.
  child.stdin.on('error', () => undefined);
  const ended = once(child, 'close').then(
    ([code, signal]) =>
      code === 0 ? null : new Error(rcloneSaid(stderr_tail) || `${program}: ${signal ?? code}`),
    (error: Error) => error,
  );
  return { input: child.stdin, output: child.stdout, ended };
}

export function partsFor(size_bytes: number): { readonly part_mib: number; readonly in_flight: number } {
  const part_mib = Math.max(min_part_mib, Math.ceil(size_bytes / max_parts / bytes_per_mib));
  return {
    part_mib,
    in_flight: Math.max(1, Math.min(max_parts_in_flight, Math.floor(buffer_mib / part_mib))),
  };
}

/** @param alive is called while rclone is sending, and while the service joins the parts */
export async function startUpload(
  to: RcloneEndpoint,
  size_bytes: number,
  alive: () => void,
): Promise<Channel> {
  const { part_mib, in_flight } = partsFor(size_bytes);
  const tunnel = await openTunnel(to.origin, to.timeout_s, alive, to.env['HTTPS_PROXY']);
  const upload = start({ ...to, env: { ...to.env, ...tunnel.env } }, [
    'rcat',
    `--s3-chunk-size=${part_mib}M`,
    `--s3-upload-concurrency=${in_flight}`,
    `--low-level-retries=${upload_retries}`,
    // Turn rclone's own timeout off in effect, because it would count the time that data spends in the
    // tunnel's buffers. The tunnel closes idle connections instead.
    '--timeout=24h',
    to.remote,
  ]);
  upload.input.once('finish', () =>
    tunnel.expectCompletion((size_bytes / bytes_per_mib / slowest_join_mib_s) * 1000),
  );
  const ended = upload.ended.then((error) => {
    tunnel.close();
    return error && tunnel.problem() ? new Error(`${error.message} (${tunnel.problem()})`) : error;
  });
  return { ...upload, ended };
}

/**
 * Downloads a file, and resumes a broken download at the offset where it ended. rclone does that by itself
 * only from version 1.63.
 */
export async function* download(from: RcloneEndpoint): AsyncGenerator<Buffer> {
  let pauseAfter = retryPauses(from.timeout_s);
  for (let offset = 0, empty = 0; ;) {
    const { output, ended } = start(from, ['cat', `--offset=${offset}`, from.remote]);
    const begun = offset;
    for await (const chunk of output as AsyncIterable<Buffer>) {
      offset += chunk.length;
      yield chunk;
    }
    const error = await ended;
    if (error === null && (offset > begun || ++empty === max_empty_downloads)) return;
    if (offset > begun) [pauseAfter, empty] = [retryPauses(from.timeout_s), 0];
    if (error !== null) await pauseAfter(error);
  }
}
