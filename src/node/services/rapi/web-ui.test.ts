import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { gunzipSync, gzipSync } from 'node:zlib';
import { isWebUiRequest, serveWebUi } from './web-ui.ts';

const dir = mkdtempSync(join(tmpdir(), 'skein-ui-'));
mkdirSync(join(dir, 'assets'));
mkdirSync(join(dir, 'manual/guide'), { recursive: true });
const manual = ['manual/index.html', 'manual/guide/lvm.html', 'manual/a.png'];
for (const file of [...manual, 'index.html', 'assets/main-A1.js', 'outside.js'])
  writeFileSync(join(dir, `${file}.gz`), gzipSync(file));
const server = createServer((message, response) =>
  isWebUiRequest(message) ? serveWebUi(message, response, dir) : response.end('API'),
).listen(0, '127.0.0.1');
await once(server, 'listening');
after(() => {
  server.close();
  rmSync(dir, { recursive: true });
});

async function ask(path: string, headers = {}, method = 'GET') {
  const { port } = server.address() as AddressInfo;
  const sent = request({ host: '127.0.0.1', port, path, headers, method, agent: false }).end();
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return { status: response.statusCode, headers: response.headers, body: await buffer(response) };
}

test('every page gets the index, with a policy that allows no inline code', async () => {
  for (const path of ['/ui/', '/ui/instances/web1.example.js?q=1']) {
    const { body, headers } = await ask(path);
    assert.equal(String(body), 'index.html');
    assert.equal(headers['cache-control'], 'no-cache');
    assert.match(String(headers['content-security-policy']), /^default-src 'none'(?!.*unsafe)/);
  }
});

test('assets are cached, and compressed if the client accepts that', async () => {
  const { body, headers } = await ask('/ui/assets/main-A1.js', { 'accept-encoding': 'br, gzip' });
  assert.equal(String(gunzipSync(body)), 'assets/main-A1.js');
  assert.match(String(headers['cache-control']), /immutable/);
  const plain = await ask('/ui/assets/main-A1.js', { 'accept-encoding': 'gzip;q=0' });
  assert.equal(String(plain.body), 'assets/main-A1.js');
});

test('a missing or invalid asset is not found, and only GET and HEAD are allowed', async () => {
  for (const name of ['old-B2.js', '../outside.js', '%2e%2e/outside.js', `${'a'.repeat(300)}.js`, ''])
    assert.equal((await ask(`/ui/assets/${name}`)).status, 404, name);
  assert.equal((await ask('/ui/', {}, 'POST')).status, 405);
});

test('/ redirects a browser, and stays with the API for other clients', async () => {
  assert.equal((await ask('/', { 'sec-fetch-dest': 'document' })).headers.location, '/ui/');
  assert.equal((await ask('/ui')).headers.location, '/ui/');
  for (const path of ['/', '/uix', '/2/info']) assert.equal(String((await ask(path)).body), 'API');
});

test('the manual has files of its own, with the same policy, and a browser keeps none across an upgrade', async () => {
  const policy = (await ask('/ui/')).headers['content-security-policy'];
  for (const file of manual) {
    const { body, headers } = await ask(`/ui/${file}`);
    assert.deepEqual(
      [String(body), headers['cache-control'], headers['content-security-policy']],
      [file, 'no-cache', policy],
    );
  }
  assert.equal((await ask('/ui/manual/a.png')).headers['content-type'], 'image/png');
  assert.equal((await ask('/ui/manual')).headers.location, '/ui/manual/');
  assert.equal(String((await ask('/ui/manual/?q=lvm')).body), 'manual/index.html');
  for (const name of ['gone.html', 'guide', '../index.html', '%2e%2e/index.html', 'a.png.gz/b.html'])
    assert.equal((await ask(`/ui/manual/${name}`)).status, 404, name);
});
