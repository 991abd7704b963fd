import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { test } from 'node:test';
import { awaitSlowAnswer } from './slow-answers.ts';

/**
 * Sends one request, and calls `onTimeout` with the response and the count at each idle timeout. Resolves
 * with the answer or the client's error, and the number of timeouts.
 */
async function exchange(t, onTimeout, send = (call) => call.end()) {
  let timeouts = 0;
  const server = createServer((incoming, response) => {
    awaitSlowAnswer(incoming, response);
    response.on('timeout', () => onTimeout(response, ++timeouts));
  });
  server.timeout = 200;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const call = request({ host: '127.0.0.1', port: server.address().port, method: 'POST', agent: false });
  send(call);
  const result = await once(call, 'response')
    .then(async ([answer]) => (await answer.toArray()).join(''))
    .catch(({ code }) => code);
  return [result, timeouts];
}

test('an answer that takes longer than the idle timeout still reaches the client', async (t) => {
  const answerLate = (response, count) => count === 3 && response.end('plan');
  assert.deepEqual(await exchange(t, answerLate), ['plan', 3]);
});

test('the connection is closed after ten idle timeouts without an answer', async (t) => {
  assert.deepEqual(await exchange(t, () => null), ['ECONNRESET', 10]);
});

test('the next idle timeout closes the connection once the answer has begun', async (t) => {
  const beginOnly = (response, count) => count === 1 && response.write('pl');
  assert.deepEqual(await exchange(t, beginOnly), ['ECONNRESET', 2]);
});

test('the first idle timeout closes the connection of an unfinished request', async (t) => {
  const sendPart = (call) => call.write('part');
  assert.deepEqual(await exchange(t, () => null, sendPart), ['ECONNRESET', 1]);
});
