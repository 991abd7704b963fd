import assert from 'node:assert/strict';
import { Duplex } from 'node:stream';
import { test } from 'node:test';
import { because, infoOf } from '../errors/error-info.ts';
import { KeeperChannel } from './keeper-channel.ts';

/** Returns the reason of the error that a request ends with, if the keeper sends this reply. */
async function reasonOf(reply) {
  const stream = new Duplex({ read: () => undefined, write: (_chunk, _encoding, done) => done() });
  const channel = new KeeperChannel(stream, () => undefined);
  const answer = channel.request((id) => ({ type: 'list', id }), 60_000);
  stream.push(`${JSON.stringify({ type: 'reply', id: 1, ok: false, value: null, ...reply })}\n`);
  return (await answer.catch(infoOf)).reason;
}

test("`killed-but-blocked` is read from the reply's reason, or from an older keeper's text", async () => {
  const error = 'kvm:web1 still exists 10 s after SIGKILL (process state D; D means blocked on I/O)';
  assert.equal(
    await reasonOf({ error: 'reworded', info: because('killed-but-blocked') }),
    'killed-but-blocked',
  );
  assert.equal(await reasonOf({ error }), 'killed-but-blocked');
  assert.equal(await reasonOf({ error, info: because('other') }), 'other');
});
