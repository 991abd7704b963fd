import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { createTestEnv, settled } from '../../../runtime/testing/env.ts';
import { redactSecrets } from '../../../text/redact.ts';
import { JsonWriter, jsonPieces } from './json-writer.ts';
import { piece_bytes, redactPaced } from './paced.ts';
import { unpaced } from './request-scheduler.ts';

const filler = Array.from({ length: 5_000 }, (_, id) => ({
  id,
  name: `é"\n${id}`,
  url: 'https://u:p@host/',
}));
const large = {
  absent: undefined,
  root_password: 'secret',
  pair: ['os/root_password', 'secret', filler],
  rows: [undefined, null, Number.NaN, new Date(0), [], {}, { only: undefined, filler }],
  long: 'x'.repeat(piece_bytes + 1),
};

test('the pieces of a large value are short, and together are its JSON', () => {
  const pieces = [...jsonPieces(large)];
  assert.equal(pieces.join(''), JSON.stringify(large));
  assert.ok(pieces.every(({ length }) => length < 2 * piece_bytes));
});

test('redacting in slices hides the same secrets', async () => {
  let pauses = 0;
  const result = await redactPaced(large, async () => void pauses++);
  assert.deepEqual(result, redactSecrets(large));
  assert.ok(pauses > filler.length);
});

test('a large answer waits for its reader, and other lines wait for its end', async () => {
  const out = new PassThrough();
  const writer = new JsonWriter(out, createTestEnv());
  const written = Promise.all([writer.sendPaced(large, unpaced), writer.sendPaced(filler, unpaced)]);
  await settled();
  writer.send({ event: 1 });
  assert.ok(out.writableLength + out.readableLength < 6 * piece_bytes);
  void written.then(() => out.end());
  const lines = [large, { event: 1 }, filler].map((value) => `${JSON.stringify(value)}\n`);
  assert.equal(await text(out), lines.join(''));
});

test('a client that stops reading loses its connection', async () => {
  const out = new PassThrough();
  const env = createTestEnv();
  const refused = assert.rejects(new JsonWriter(out, env).sendPaced(large, unpaced), /disconnected/);
  await env.advance(60_000);
  await refused;
  assert.ok(out.destroyed);
});
