/** The download route between a real HTTP client and the driver's real data socket. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { withDataSocket } from '../../../../../drivers/backup-files/data-socket.ts';
import type { Sink } from '../../../../../drivers/backup-files/guestfish.ts';
import type { ApiHandler } from '../../../../base/api/api-server.ts';
import { createClusterApi } from '../../cluster-api.ts';
import { QueryArgs, type RapiRequest } from '../../request.ts';
import { backup_file_resource } from './backup-file.ts';

/**
 * Requests a download through the route.
 * @param size_bytes The size of the file, or null for a directory.
 * @param send Writes the data, and returns the size that the driver reports.
 */
async function download(
  t: TestContext,
  size_bytes: number | null,
  send: (sink: Sink) => Promise<number>,
): Promise<Response> {
  const dir = mkdtempSync(join(tmpdir(), 'skein-download-'));
  const extract: ApiHandler = (_params, { signal, event }) =>
    withDataSocket(
      dir,
      signal,
      (socket) => event({ socket }),
      async (sink) => {
        event({ begins: { format: size_bytes === null ? 'tar' : 'file', size_bytes } });
        return { size_bytes: await send(sink) };
      },
    );
  const cluster = createClusterApi(new Map([['backup.extract', extract]]), '', {
    after: () => () => undefined,
    wall_s: () => 0,
  });
  const server = createServer((_message, response) => {
    const gone = new AbortController();
    response.on('close', () => gone.abort());
    const request = {
      query: new QueryArgs('path=/disk0/a%22%0A'),
      signal: gone.signal,
      access: {},
    } as RapiRequest;
    backup_file_resource.respond!(request, cluster, response)
      .then(() => response.end())
      .catch(() => response.destroy());
  });
  t.after(() => {
    server.close().closeAllConnections();
    rmSync(dir, { recursive: true });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
}

const sending =
  (text: string, reported: number) =>
  async (sink: Sink): Promise<number> => {
    await sink(Buffer.from(text));
    return reported;
  };

test('files and directories are attachments with harmless names', async (t) => {
  const archive = await download(t, null, sending('data', 4));
  assert.match(
    archive.headers.get('content-disposition')!,
    /^attachment; filename="a__.tar"; filename\*=UTF-8''%61%22%0a/,
  );
  assert.equal(await archive.text(), 'data');
  assert.equal(await (await download(t, 4, sending('data', 4))).text(), 'data');
  assert.equal(await (await download(t, 0, async () => 0)).text(), '');
});

test('a download that fails, or has the wrong size, does not look whole', async (t) => {
  const failing = (sink: Sink): Promise<number> =>
    sending('data', 4)(sink).then(() => assert.fail('damaged'));
  for (const [size, send] of [
    [null, failing],
    [null, sending('data', 5)],
    [5, failing],
    [3, sending('data', 4)],
  ] as const)
    await assert.rejects(async () => (await download(t, size, send)).text());
});

test('the driver sends only as fast as the client reads, and stops when the client goes', async (t) => {
  const stopped = Promise.withResolvers<void>();
  let sent_mib = 0;
  const response = await download(t, null, async (sink) => {
    try {
      for (; sent_mib < 256; sent_mib++) await sink(Buffer.alloc(1 << 20));
      return sent_mib << 20;
    } finally {
      stopped.resolve();
    }
  });
  await Promise.race([stopped.promise, once(AbortSignal.timeout(500), 'abort')]);
  await response.body!.cancel();
  await stopped.promise;
  assert.ok(sent_mib < 64, `${sent_mib} MiB were sent`);
});
