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
const most_parts = 9_900;
const least_part_mib = 8;
const most_parts_in_flight = 3;
/** rclone keeps each part in memory until it is stored, so fewer large parts are sent at a time. */
const buffer_mib = 256;
/**
 * rclone doubles its pause from 30 ms, and goes through the series twice. That lasts for at least a minute.
 */
const upload_retries = 10;
/** Some services copy the parts to join them, and send nothing meanwhile. */
const slowest_join_mib_s = 128;
/** If rclone cannot look a file up, it takes the name for an empty folder and succeeds. */
const most_empty_downloads = 3;

function start({ program, env }: RcloneEndpoint, args: readonly string[]): Channel {
  const child = spawn(program, args, { env });
  let said = '';
  child.stderr.on('data', (chunk: Buffer) => {
    said = `${said}${chunk}`.slice(-4_000);
  });
  // The exit status says more than the broken pipe.
  child.stdin.on('error', () => undefined);
  const ended = once(child, 'close').then(
    ([code, signal]) => (code === 0 ? null : new Error(rcloneSaid(said) || `${program}: ${signal ?? code}`)),
    (error: Error) => error,
  );
  return { input: child.stdin, output: child.stdout, ended };
}

export function partsFor(size_bytes: number): { readonly part_mib: number; readonly in_flight: number } {
  const part_mib = Math.max(least_part_mib, Math.ceil(size_bytes / most_parts / bytes_per_mib));
  return {
    part_mib,
    in_flight: Math.max(1, Math.min(most_parts_in_flight, Math.floor(buffer_mib / part_mib))),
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
    // The tunnel ends silent connections. rclone would count the time that data spends in the tunnel's
    // buffers.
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

/** Continues where a broken download has ended, which rclone does by itself only from version 1.63. */
export async function* download(from: RcloneEndpoint): AsyncGenerator<Buffer> {
  let pauseAfter = retryPauses(from.timeout_s);
  for (let offset = 0, empty = 0; ; ) {
    const { output, ended } = start(from, ['cat', `--offset=${offset}`, from.remote]);
    const begun = offset;
    for await (const chunk of output as AsyncIterable<Buffer>) {
      offset += chunk.length;
      yield chunk;
    }
    const error = await ended;
    if (error === null && (offset > begun || ++empty === most_empty_downloads)) return;
    if (offset > begun) [pauseAfter, empty] = [retryPauses(from.timeout_s), 0];
    if (error !== null) await pauseAfter(error);
  }
}
