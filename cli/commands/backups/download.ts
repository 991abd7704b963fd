/** Downloads a file from a backup through the remote API. */

import { ApiCallError } from '../../../src/node/services/api/api-client.ts';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { transferProgress } from '../../output/transfer-progress.ts';
import { Refusal, type RemoteConnection } from '../../remote/connection.ts';
import { CliError } from '../../runtime/exit-status.ts';
import type { Terminal } from '../../runtime/terminal.ts';
import type { Write } from './output-file.ts';

type Extract = ApiMethods['backup.extract'];

/**
 * How long to wait for the download to start. It is long, because the node may first have to finish another
 * request for the same backup.
 */
const start_timeout_ms = 300_000;
const silence_ms = 60_000;

/**
 * Downloads from the node that answered the previous call. That node must already have opened the backup.
 * @throws ApiCallError with the code `unknown-outcome` if the download breaks off
 */
export async function download(
  remote: RemoteConnection,
  terminal: Terminal,
  params: Extract['params'],
  write: Write,
  signal: AbortSignal,
): Promise<Extract['result']> {
  const { origin } = remote;
  const response = await remote
    .open('GET', `/skein/v1/backup-file?${new URLSearchParams(params)}`, {
      origin,
      signal,
      timeout_ms: start_timeout_ms,
    })
    .catch((error: unknown) => {
      throw error instanceof Refusal && error.status === 409
        ? new CliError(error.message, 'skein backup browse --help')
        : error;
    });
  using progress = transferProgress(terminal, 'Downloading', Number(response.headers['content-length'] ?? 0));
  const timer = setTimeout(() => response.destroy(new Error('timeout')), silence_ms);
  let size_bytes = 0;
  // The generator catches only errors of the response, so an error of `write` is not reported as a broken
  // download.
  async function* chunks(): AsyncGenerator<Buffer> {
    try {
      yield* response;
    } catch {
      signal.throwIfAborted();
      remote.avoid(origin);
      throw new ApiCallError(
        'unknown-outcome',
        `the download from ${new URL(origin).host} broke off after ${size_bytes} bytes`,
        'the same command again; on a host, it also says why a file cannot be read',
      );
    }
  }
  try {
    for await (const bytes of chunks()) {
      write(bytes);
      timer.refresh();
      size_bytes += bytes.length;
      progress.show(size_bytes);
    }
  } finally {
    clearTimeout(timer);
  }
  return { format: response.headers['content-type'] === 'application/x-tar' ? 'tar' : 'file', size_bytes };
}
