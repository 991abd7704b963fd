/**
 * `/skein/v1/backup-file`: downloads a file from a backup. If a download fails, the connection is aborted, so
 * that it never looks complete.
 */
import type { ServerResponse } from 'node:http';
import { connect } from 'node:net';
import { pipeline } from 'node:stream/promises';
import type { Announced } from '../../../../../drivers/backup-files/types.ts';
import { ApiFailure } from '../../../../base/api/api-server.ts';
import { HttpError } from '../../../../base/api/http-error.ts';
import type { ClusterApi } from '../../cluster-api.ts';
import type { RapiRequest } from '../../request.ts';
import { get, type Resource } from '../../resource.ts';

const names = ['instance', 'target', 'id', 'path'] as const;
type Params = Record<(typeof names)[number], string>;

const stall_timeout_ms = 300_000;

function paramsOf({ query }: RapiRequest): Params {
  return Object.fromEntries(names.map((name) => [name, query.text(name) ?? ''])) as Params;
}

/** Returns the headers of a download. The file name is encoded, because the guest has chosen it. */
function headersOf(path: string, { format, size_bytes }: Announced): Record<string, string> {
  const name = `${path.split('/').findLast(Boolean)?.slice(0, 200)}${format === 'tar' ? '.tar' : ''}`;
  const encoded = Buffer.from(name).toString('hex').replace(/../g, '%$&');
  return {
    'content-type': format === 'tar' ? 'application/x-tar' : 'application/octet-stream',
    'content-disposition': `attachment; filename="${name.replace(/[^\w.-]/g, '_')}"; filename*=UTF-8''${encoded}`,
    ...(size_bytes !== null && { 'content-length': String(size_bytes) }),
    'cache-control': 'no-store',
    'x-accel-buffering': 'no',
  };
}

async function respond(request: RapiRequest, cluster: ClusterApi, response: ServerResponse): Promise<void> {
  const params = paramsOf(request);
  const ended = new AbortController();
  const signal = AbortSignal.any([request.signal, ended.signal]);
  const offered = Promise.withResolvers<string>();
  const announced = Promise.withResolvers<Announced>();

  async function forward(): Promise<number> {
    const socket = connect({ path: await offered.promise, signal }).on('error', announced.reject);
    const what = await announced.promise;
    if (what.size_bytes === null && response.req.httpVersion === '1.0')
      throw new HttpError(
        400,
        'A directory needs HTTP/1.1, because HTTP/1.0 cannot show that it is incomplete',
      );
    request.access.recheck?.();
    response.strictContentLength = true;
    response.setTimeout(stall_timeout_ms).writeHead(200, headersOf(params.path, what)).flushHeaders();
    // With an iterator as the source, a write that throws, such as one beyond the content length, becomes a
    // rejection.
    await pipeline(socket.iterator(), response, { end: false, signal });
    return socket.bytesRead;
  }

  // Disable the idle timeout, because nothing is sent while the backup is copied to this node. That copy has
  // a timeout of its own.
  response.setTimeout(0);
  try {
    const extraction = cluster.call('backup.extract', params, signal, (event) => {
      const { socket, begins } = event as { socket?: string; begins?: Announced };
      if (socket) offered.resolve(socket);
      if (begins) announced.resolve(begins);
    });
    // If the extraction ends without offering a socket, the download would wait forever. The rejection has no
    // effect after an offer.
    const extracted = extraction.then((result) => {
      offered.reject(new Error('the extraction ended without data'));
      return result;
    });
    const [{ size_bytes }, sent_bytes] = await Promise.all([extracted, forward()]);
    if (sent_bytes !== size_bytes) throw new Error(`only ${sent_bytes} of ${size_bytes} bytes were sent`);
  } catch (error) {
    // Answer 409 instead of the usual 502. After a 502 the client would retry on every other node, and each
    // would copy the backup too.
    throw error instanceof ApiFailure && error.code === 'unavailable'
      ? new HttpError(409, error.message)
      : error;
  } finally {
    ended.abort();
  }
}

export const backup_file_resource: Resource = {
  ...get(
    '/skein/v1/backup-file',
    'Downloads a file from a backup, or a directory as a tar archive',
    async ({ access: { caller } }) => {
      // Users of Ganeti's users file are refused here. Their rights are checked only by route, so the access
      // rule of `backup.extract` would not be applied to them.
      if (caller?.kind === 'file')
        throw new HttpError(403, 'Forbidden: a user of the users file cannot read the files in a backup');
      return null;
    },
    { access: 'write', query: names, result: () => ({ type: 'string', format: 'binary' }) },
  ),
  text_type: 'application/octet-stream',
  respond,
};
