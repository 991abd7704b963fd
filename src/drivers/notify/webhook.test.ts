import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { postWebhook } from './webhook.ts';

test('a webhook gets escaped text, and a failure names no secret', async (t) => {
  const bodies: unknown[] = [];
  const server = createServer(async (request, response) => {
    if (request.url === '/secret/hang') return;
    bodies.push(await json(request));
    response.writeHead(Number(request.url?.slice(-3)), { location: '/secret/200' }).end(request.url);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}/secret`;
  const message = { subject: 'Grüße', body: '<!channel> & more', fields: { status: 'test' } };
  const post = (path: string, timeout_ms = 60_000) =>
    postWebhook({ kind: 'webhook', url: `${base}/${path}`, headers: {} }, message, timeout_ms);

  await post('204');
  assert.deepEqual(bodies, [
    { text: 'Grüße\n\n&lt;!channel&gt; &amp; more', title: 'Grüße', status: 'test' },
  ]);
  await assert.rejects(post('500'), { message: 'the server answered with HTTP status 500' });
  await assert.rejects(post('307'), { message: 'the server answered with HTTP status 307' });
  await assert.rejects(post('hang', 50), { message: 'the server did not answer within 0.05 s' });
});
