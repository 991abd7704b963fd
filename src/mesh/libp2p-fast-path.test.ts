import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Stream } from '@libp2p/interface';
import { noise } from '@libp2p/noise';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import { onStreamData, withFastPath } from './libp2p-fast-path.ts';

const protocol = '/test/1';
const limit = { timeout: 60_000 };

async function startNode(t: TestContext, fast: boolean) {
  const muxer = yamux({ enableKeepAlive: false });
  const node = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [fast ? withFastPath(muxer) : muxer],
    connectionMonitor: { enabled: false },
  });
  t.after(() => node.stop());
  return node;
}

/** Opens a stream between two nodes, through a proxy that lets a test change what the sender writes. */
async function openStream(t: TestContext, fast: { sender: boolean; receiver: boolean }) {
  const [from, to] = await Promise.all([startNode(t, fast.sender), startNode(t, fast.receiver)]);
  const wire = {
    returned_bytes: 0,
    forward: (bytes: Buffer, socket: Socket): unknown => socket.write(bytes),
  };
  const port = Number(to.getMultiaddrs()[0]?.toString().split('/')[4]);
  const proxy = createServer({ noDelay: true }, (inbound) => {
    const outbound = connect({ host: '127.0.0.1', port, noDelay: true });
    inbound.on('data', (bytes: Buffer) => wire.forward(bytes, outbound));
    outbound.on('data', (bytes: Buffer) => {
      wire.returned_bytes += bytes.length;
      inbound.write(bytes);
    });
    for (const event of ['error', 'close']) {
      inbound.on(event, () => outbound.destroy());
      outbound.on(event, () => inbound.destroy());
    }
  }).listen(0, '127.0.0.1');
  t.after(() => void proxy.close());
  await once(proxy, 'listening');
  const accepted = Promise.withResolvers<Stream>();
  await to.handle(protocol, accepted.resolve);
  const address = multiaddr(`/ip4/127.0.0.1/tcp/${(proxy.address() as AddressInfo).port}`);
  const sender = await from.dialProtocol(address, protocol);
  const receiver = await accepted.promise;
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  onStreamData(receiver, (chunk) => {
    chunks.push(chunk);
    bytes += chunk.length;
  });
  const received = async (count: number): Promise<Buffer> => {
    while (bytes < count && receiver.status === 'open' && !t.signal.aborted) await nextTurn();
    return Buffer.concat(chunks);
  };
  return { sender, receiver, wire, received };
}

test('small messages cause no event and no window update', limit, async (t) => {
  const { sender, receiver, wire, received } = await openStream(t, { sender: true, receiver: true });
  let events = 0;
  sender.addEventListener('idle', () => events++);
  receiver.addEventListener('message', () => events++);
  const before = wire.returned_bytes;
  for (let count = 1; count <= 20; count++) {
    sender.send(Buffer.from('x'));
    await received(count);
  }
  assert.equal((await received(20)).toString(), 'x'.repeat(20));
  assert.deepEqual([events, wire.returned_bytes - before], [0, 0]);
});

for (const fast of [
  { sender: true, receiver: true },
  { sender: true, receiver: false },
  { sender: false, receiver: true },
]) {
  test(`data of all sizes arrives in order with ${JSON.stringify(fast)}`, limit, async (t) => {
    const { sender, receiver, wire, received } = await openStream(t, fast);
    // Every other write is cut, so that records arrive in pieces.
    let rest: Buffer = Buffer.alloc(0);
    let writes = 0;
    wire.forward = (bytes, socket) => {
      const cut = writes++ % 2 === 0 ? bytes.length : writes % bytes.length;
      socket.write(Buffer.concat([rest, bytes.subarray(0, cut)]));
      rest = bytes.subarray(cut);
      setTimeout(() => {
        if (rest.length > 0) socket.write(rest);
        rest = Buffer.alloc(0);
      }, 1);
    };
    const sizes = [1, 40, 1500, 30_000, 40, 65_507, 65_508, 7, 300_000, 40, 20_000, 20_000];
    const messages = [...sizes, ...sizes, ...sizes, ...sizes].map((size) => randomBytes(size));
    let sent = 0;
    for (const [at, message] of messages.entries()) {
      // The sender exhausts its window while the receiver is paused.
      if (at === sizes.length) receiver.pause();
      sender.send(message);
      sent += message.length;
      if (at === 2 * sizes.length) receiver.resume();
      if (receiver.readStatus === 'paused' || at % 3 === 0) await nextTurn();
      else await received(sent);
    }
    assert.ok((await received(sent)).equals(Buffer.concat(messages)));
  });
}

test('an altered record ends the connection and is not delivered', limit, async (t) => {
  const { sender, receiver, wire, received } = await openStream(t, { sender: true, receiver: true });
  wire.forward = (bytes, socket) => socket.write(bytes.map((byte, at) => (at === 20 ? byte ^ 1 : byte)));
  sender.send(Buffer.alloc(40));
  assert.equal((await received(1)).length, 0);
  assert.notEqual(receiver.status, 'open');
});
