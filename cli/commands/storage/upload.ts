/** Uploads an image file from the workstation to a node, where a job adds it to the image catalog. */
import type { Stats } from 'node:fs';
import { type FileHandle, open, stat } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { hasReason } from '../../../src/errors/error-info.ts';
import { ApiCallError } from '../../../src/node/services/api/api-client.ts';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { transferProgress } from '../../output/transfer-progress.ts';
import { Refusal, type RemoteConnection } from '../../remote/connection.ts';
import { CliError, type ExitStatus, exit_status } from '../../runtime/exit-status.ts';
import type { SubmitOptions } from '../../runtime/submit.ts';
import type { Terminal } from '../../runtime/terminal.ts';

type Upload = ApiMethods['upload.get']['result'];

export interface UploadRequest {
  readonly remote: RemoteConnection;
  readonly terminal: Terminal;
  readonly path: string;
  readonly image: Omit<ApiMethods['upload.create']['params'], 'size_bytes'>;
  readonly options: SubmitOptions;
  /** Runs the job that adds the complete upload to the image catalog. */
  add(upload: Upload): Promise<ExitStatus>;
}

interface Transfer extends UploadRequest {
  readonly file: FileHandle;
  readonly stats: Stats;
  readonly signal: AbortSignal;
}

const base = '/skein/v1/uploads';
const min_part_bytes = 64 << 10;
const max_part_bytes = 32 << 20;
const retry_pause_ms = 2_000;
const max_nodes = 3;
/** The upload gives up on a node after this many unanswered requests in a row. */
const max_unanswered = 3;
/**
 * The limit for consecutive responses with HTTP status 409 (Conflict). A node refuses new parts for up to 30
 * s while it still waits for the rest of a broken request.
 */
const max_conflicts = 20;

const hasStatus = (error: unknown, status: number): boolean =>
  error instanceof Refusal && error.status === status;
const isUnanswered = (error: unknown): boolean =>
  error instanceof ApiCallError && !(error instanceof Refusal);

async function readPart({ file, path, stats }: Transfer, offset: number, length: number): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, offset);
  const { size, mtimeMs } = await file.stat();
  if (bytesRead > 0 && size === stats.size && mtimeMs === stats.mtimeMs) return buffer.subarray(0, bytesRead);
  throw new CliError(`${path} changed during the upload`, 'the same command when nothing writes to the file');
}

/**
 * Sends the file in parts that take about a second each, and resumes after a broken connection. Returns false
 * if it has given up on the node.
 */
async function sendParts(transfer: Transfer, { id, size_bytes }: Upload, origin: string): Promise<boolean> {
  const { remote, terminal, signal } = transfer;
  using progress = transferProgress(terminal, 'Uploading', size_bytes);
  let [offset, length, failures] = [0, min_part_bytes, 0];
  while (offset < size_bytes) {
    progress.show(offset);
    try {
      if (failures > 0) ({ offset } = await remote.json<Upload>('GET', `${base}/${id}`, { origin, signal }));
      if (offset === size_bytes) break;
      const body = await readPart(transfer, offset, length);
      const started_ms = performance.now();
      ({ offset } = await remote.json<Upload>('PUT', `${base}/${id}?offset=${offset}`, {
        origin,
        signal,
        body,
      }));
      const factor = performance.now() - started_ms < 1_000 ? 2 : 0.5;
      length = Math.max(min_part_bytes, Math.min(max_part_bytes, length * factor));
      failures = 0;
    } catch (error) {
      if (hasStatus(error, 410))
        throw new CliError('the upload was canceled, or its node has lost it', 'the same command again');
      if (!isUnanswered(error) && !hasStatus(error, 409)) throw error;
      if (++failures >= (isUnanswered(error) ? max_unanswered : max_conflicts)) return false;
      length = min_part_bytes;
      await sleep(retry_pause_ms);
    }
  }
  return true;
}

async function begin({ remote, image, stats, signal }: Transfer): Promise<Upload> {
  try {
    const body = { ...image, size_bytes: stats.size };
    return await remote.json<Upload>('POST', base, { body, signal, repeatable: true });
  } catch (error) {
    const { message } = error as Error;
    if (hasStatus(error, 409))
      throw new CliError(message, 'the page Images of the web interface, which lists the uploads');
    // A duplicate image name exits as an ordinary failure and not as a usage error, just as when the command
    // runs on a host of the cluster.
    throw hasReason(error, 'already-exists') ? new CliError(message, 'skein image list') : error;
  }
}

/**
 * Uploads the file to one node and runs the job. Returns null if the node became unreachable, so that the
 * upload must start again on another node.
 */
async function throughOneNode(transfer: Transfer): Promise<ExitStatus | null> {
  const { remote, options, signal } = transfer;
  const upload = await begin(transfer);
  const { origin } = remote;
  let status: ExitStatus | null = null;
  let is_lost = false;
  try {
    if (options.dryRun || (await sendParts(transfer, upload, origin))) status = await transfer.add(upload);
  } finally {
    // Delete the upload. The node refuses this while a job still needs the data, and deletes leftover uploads
    // itself after a day.
    is_lost = await remote.json('DELETE', `${base}/${upload.id}`, { origin }).then(() => false, isUnanswered);
  }
  if (status !== null && (status === exit_status.ok || !is_lost || signal.aborted)) return status;
  remote.avoid(origin);
  return null;
}

export async function uploadImage(request: UploadRequest): Promise<ExitStatus> {
  const { terminal, path } = request;
  const stop = new AbortController();
  const restore = terminal.onInterrupt(() =>
    stop.abort(new CliError('the upload was interrupted', 'the same command again')),
  );
  try {
    // Check the file's type before opening it, because opening a named pipe would wait for a writer.
    const stats = await stat(path);
    if (!stats.isFile() || stats.size === 0)
      throw new CliError(
        `${path} is ${stats.isFile() ? 'empty' : 'not a regular file'}`,
        'a disk image or an ISO',
      );
    await using file = await open(path);
    for (let attempt = 1; attempt <= max_nodes; attempt++) {
      if (attempt > 1)
        terminal.err('skein: the node does not answer; starting the upload again on another\n');
      const status = await throughOneNode({ ...request, file, stats, signal: stop.signal });
      if (status !== null) return status;
    }
    throw new CliError(
      `the upload broke off ${max_nodes} times`,
      'check the network, and run the same command again',
    );
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error;
    throw new CliError(
      `cannot read ${path} on this machine: ${error.message}`,
      'another path, or --node NODE for a file on a host',
    );
  } finally {
    restore();
  }
}
