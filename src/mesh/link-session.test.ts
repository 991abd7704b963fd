/**
 * Tests a connection on which one stream is blocked while the other works. The streams and the clock are
 * fakes.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { joinFrames } from '../runtime/frame-reader.ts';
import { createTestEnv, settled } from '../runtime/testing/env.ts';
import type { CarrierConnection, CarrierStream } from './carrier.ts';
import { mesh_limits, mesh_version } from './limits.ts';
import { LinkSession } from './link-session.ts';
import { encodeRpcFrame, first_generation } from './rpc/rpc-frame.ts';

class ScriptedStream implements CarrierStream {
  writable = true;
  sent = 0;
  #drained: () => void = () => undefined;
  #data: (chunk: Uint8Array) => void = () => undefined;

  send(): void {
    this.sent += 1;
  }
  onData(handler: (chunk: Uint8Array) => void): void {
    this.#data = handler;
  }
  onDrain(handler: () => void): void {
    this.#drained = handler;
  }
  readonly onClose = () => undefined;
  readonly pause = () => undefined;
  readonly resume = () => undefined;
  readonly close = () => undefined;
  readonly abort = () => undefined;

  hear(chunk: Uint8Array): void {
    this.#data(chunk);
  }
  /** Accepts one batch, and then blocks again. */
  takeOne(): void {
    this.writable = true;
    const before = this.sent;
    const send = this.send;
    this.send = () => {
      this.writable = false;
      this.sent = before + 1;
    };
    this.#drained();
    this.send = send;
  }
}

async function opened(factor = 1) {
  const clock = createTestEnv();
  let paused_ms = 0;
  const env = { ...clock, now_ms: () => clock.now_ms() + paused_ms };
  const raft = new ScriptedStream();
  const rpc = new ScriptedStream();
  const ends: string[] = [];
  const connection: CarrierConnection = {
    peer_id: 'peer-2',
    remote_address: '/ip4/10.0.0.2',
    open: true,
    openStream: () => Promise.reject(new Error('both are there')),
    onClose: () => undefined,
    abort: () => undefined,
  };
  const session = new LinkSession(connection, raft, rpc, {
    env,
    member: 2,
    peer_id: 'peer-2',
    generation: 1,
    cluster: { own: () => first_generation, other: () => undefined },
    handlers: new Map(),
    kind: () => 'full',
    timeoutFactor: () => factor,
    onKept: () => undefined,
    onOpen: () => undefined,
    onRaft: () => undefined,
    onEnd: (_session, reason) => void ends.push(reason),
  });
  rpc.hear(
    joinFrames([
      encodeRpcFrame({ kind: 'hello', version: mesh_version, generation: 1, cluster: first_generation }),
    ]),
  );
  assert.equal(session.state, 'open');
  /** Seconds pass; the peer answers every ping. */
  const seconds = async (count: number, own_pause = false) => {
    for (let second = 0; second < count; second += 1) {
      if (own_pause) paused_ms += 3 * mesh_limits.tick_ms;
      await env.advance(mesh_limits.tick_ms);
      rpc.hear(joinFrames([encodeRpcFrame({ kind: 'ping', nonce: second })]));
      await settled();
    }
  };
  const silence_s = mesh_limits.silence_ms / mesh_limits.tick_ms;
  return { env, raft, session, ends, seconds, silence_s };
}

test('a raft stream that takes nothing ends the connection, though the peer answers', async () => {
  const { raft, session, ends, seconds, silence_s } = await opened();
  raft.writable = false;
  session.sendRaft(new Uint8Array(9));
  await seconds(silence_s - 1);
  assert.deepEqual(ends, []);
  session.sendRaft(new Uint8Array(9));
  await seconds(2);
  assert.match(ends.join(), /^the Raft stream to the peer was blocked for 6\.\d s$/);
});

test('with long leases, a silent peer keeps its connection for longer', async () => {
  const { env, ends } = await opened(3);
  await env.advance(17_000);
  assert.deepEqual(ends, []);
  await env.advance(2_000);
  assert.match(ends.join(), /^no heartbeat for 18\.\d s$/);
});

test('a queue that overflows is not one that moves', async () => {
  const { raft, session, ends, seconds, silence_s } = await opened();
  raft.writable = false;
  for (let second = 0; second < silence_s + 1 && ends.length === 0; second += 1) {
    for (let part = 0; part < 4; part += 1)
      session.sendRaft(new Uint8Array(mesh_limits.raft_queue_bytes / 4 - 64));
    await seconds(1);
  }
  assert.equal(ends.length, 1);
});

test('nothing to send, a slow stream that moves, and a pause of this process end nothing', async () => {
  const { raft, session, ends, seconds, silence_s } = await opened();
  raft.writable = false;
  await seconds(3 * silence_s);
  assert.deepEqual(ends, [], 'nothing waits');
  for (let round = 0; round < 4; round += 1) {
    // Queue more than one batch, so that data remains after the stream has accepted one.
    session.sendRaft(new Uint8Array(mesh_limits.write_batch_bytes));
    session.sendRaft(new Uint8Array(mesh_limits.write_batch_bytes));
    await seconds(silence_s - 1);
    const before = raft.sent;
    raft.takeOne();
    assert.equal(raft.sent, before + 1);
  }
  assert.deepEqual(ends, [], 'it moves');
  await seconds(silence_s - 2);
  await seconds(1, true);
  await seconds(silence_s - 2);
  assert.deepEqual(ends, [], 'nobody knows what happened during the pause');
});
