import assert from 'node:assert/strict';
import test from 'node:test';
import { randomFrom } from '../../../placement/model/random.ts';
import { ClientHandshake } from './client-handshake.ts';
import { max_options, NbdFault, option, option_magic, transmission_flags } from './nbd-wire.ts';
import { ServerHandshake } from './server-handshake.ts';
import { chunks, everySplit } from './testing/nbd-bytes.ts';

const served = { name: 'a-disk', size_bytes: 5 * 2 ** 40 };
const client_flags = Buffer.from([0, 0, 0, 3]);

function ask(code: number, data: Buffer = Buffer.alloc(0)): Buffer {
  const header = Buffer.alloc(16);
  header.writeBigUInt64BE(option_magic, 0);
  header.writeUInt32BE(code, 8);
  header.writeUInt32BE(data.length, 12);
  return Buffer.concat([header, data]);
}

/**
 * Returns the payload of the NBD options INFO and GO as QEMU sends it, which includes a request for the block
 * sizes.
 */
function infoRequest(name: string): Buffer {
  const data = Buffer.alloc(4 + name.length + 4);
  data.writeUInt32BE(name.length, 0);
  data.write(name, 4, 'latin1');
  data.writeUInt16BE(1, 4 + name.length);
  data.writeUInt16BE(3, 6 + name.length);
  return data;
}

/**
 * Feeds the chunks to the server's side of the NBD handshake. Returns the bytes that it sends and how the
 * handshake ended.
 */
function serve(list: readonly Buffer[]): { readonly sent: Buffer; readonly end: string | null } {
  const handshake = new ServerHandshake(served);
  const steps = list.map((chunk) => handshake.push(chunk));
  return { sent: Buffer.concat(steps.map((step) => step.send)), end: steps.at(-1)?.end ?? null };
}

/** The type of each option reply. */
function replyTypes(bytes: Buffer): readonly number[] {
  const types: number[] = [];
  for (let at = 0; at < bytes.length; at += 20 + bytes.readUInt32BE(at + 16))
    types.push(bytes.readUInt32BE(at + 12));
  return types;
}

test('the server answers INFO and GO, and rejects TLS, structured replies and other options', () => {
  const said = Buffer.concat([
    client_flags,
    ...[5, 8, 9, 10, 11, 12345].map((code) => ask(code, Buffer.alloc(code === 10 ? 40 : 0))),
    ask(option.info, infoRequest(served.name)),
    ask(option.go, infoRequest(served.name)),
  ]);
  for (const list of [...everySplit(said), chunks(said, 1)]) {
    const { sent, end } = serve(list.filter((chunk) => chunk.length > 0));
    assert.equal(end, 'go');
    assert.deepEqual(replyTypes(sent), [...Array(6).fill(0x80000001), 3, 3, 1, 3, 3, 1]);
    const size_at = sent.length - 20 - 34 - 32 + 22;
    assert.equal(sent.readBigUInt64BE(size_at), BigInt(served.size_bytes));
    assert.equal(sent.readUInt16BE(size_at + 8), transmission_flags);
  }
});

test('the server supports EXPORT_NAME, with and without zero padding, and ABORT', () => {
  const name = ask(option.export_name, Buffer.from(served.name));
  const brief = serve([client_flags, name]);
  assert.deepEqual([brief.end, brief.sent.length], ['go', 10]);
  assert.equal(brief.sent.readBigUInt64BE(0), BigInt(served.size_bytes));
  assert.equal(serve([Buffer.from([0, 0, 0, 1]), name]).sent.length, 134);
  const left = serve([client_flags, ask(option.abort)]);
  assert.deepEqual([left.end, replyTypes(left.sent)], ['abort', [1]]);
});

const wrong_count = infoRequest(served.name);
wrong_count.writeUInt16BE(2, 4 + served.name.length);
const huge = ask(option.go);
huge.writeUInt32BE(8193, 12);
for (const [what, bytes, message] of [
  ['other flags', Buffer.from([0, 0, 0, 7]), /client flags are 0x7, expected 1 or 3/],
  ['flags of the old style', Buffer.alloc(4), /client flags are 0x0/],
  ['no option', Buffer.concat([client_flags, Buffer.alloc(16)]), /option magic is 0x0/],
  ['a huge option', Buffer.concat([client_flags, huge]), /option 7 has 8193 bytes, expected at most 8192/],
  [
    'another export',
    Buffer.concat([client_flags, ask(option.go, infoRequest('b-disk'))]),
    /export is "b-disk", expected "a-disk"/,
  ],
  ['another export, the old way', Buffer.concat([client_flags, ask(1)]), /export is "", expected "a-disk"/],
  [
    'a count that does not add up',
    Buffer.concat([client_flags, ask(option.go, wrong_count)]),
    /14 bytes whose lengths do not add up/,
  ],
  ['an empty GO', Buffer.concat([client_flags, ask(option.go)]), /0 bytes whose lengths do not add up/],
  [
    'endless options',
    Buffer.concat([client_flags, ...Array.from({ length: max_options + 1 }, () => ask(8))]),
    /more than 32 options/,
  ],
] as const) {
  test(`the server rejects a client with ${what}, however the bytes are split`, () => {
    for (const list of [[bytes], chunks(bytes, 1), chunks(bytes, 7)])
      assert.throws(
        () => serve(list),
        (error) => error instanceof NbdFault && message.test(error.message),
      );
  });
}

test('the server rejects data that arrives before it has answered GO', () => {
  const early = Buffer.concat([client_flags, ask(option.go, infoRequest(served.name)), Buffer.from('x')]);
  assert.throws(() => serve([early]), /1 bytes before the handshake was answered/);
});

/**
 * Runs our client against our server, with the server's output split into chunks of `step` bytes. Returns the
 * export's size.
 */
function meet(asked_name: string, step: number): number | null {
  const client = new ClientHandshake(asked_name);
  const server = new ServerHandshake(served);
  let to_client = ServerHandshake.greeting();
  let size_bytes: number | null = null;
  while (to_client.length > 0) {
    const said = chunks(to_client, step).map((chunk) => client.push(chunk));
    size_bytes = said.at(-1)?.size_bytes ?? null;
    to_client = Buffer.concat(said.map(({ send }) => server.push(send).send));
  }
  return size_bytes;
}

test('the client and the server complete the handshake, however the bytes are split', () => {
  for (let step = 1; step < 140; step += 1) assert.equal(meet(served.name, step), served.size_bytes);
});

const greeting = ServerHandshake.greeting();
function optionReply(type: number, data: Buffer, asked: number = option.go): Buffer {
  const header = Buffer.alloc(20);
  header.writeBigUInt64BE(0x3e889045565a9n, 0);
  header.writeUInt32BE(asked, 8);
  header.writeUInt32BE(type, 12);
  header.writeUInt32BE(data.length, 16);
  return Buffer.concat([header, data]);
}
function exportInfo(flags: number): Buffer {
  const data = Buffer.alloc(12);
  data.writeBigUInt64BE(4096n, 2);
  data.writeUInt16BE(flags, 10);
  return data;
}
const ack = optionReply(1, Buffer.alloc(0));
for (const [what, bytes, message] of [
  ['no server', Buffer.alloc(18), /greeting is 0{32}, expected NBDMAGIC IHAVEOPT/],
  ['a server of the old style', Buffer.concat([greeting.subarray(0, 16), Buffer.alloc(2)]), /server flags/],
  ['a refusal', optionReply(0x80000006, Buffer.from('no such export')), /\(0x80000006\): no such export/],
  ['no size', ack, /acknowledged without its size/],
  ['a read-only export', Buffer.concat([optionReply(3, exportInfo(0x6f)), ack]), /is read-only/],
  ['no flush', Buffer.concat([optionReply(3, exportInfo(0x69)), ack]), /flags 0x69, expected 0x6d/],
  ['a short size', optionReply(3, Buffer.alloc(6)), /export information of 6 bytes, expected 12/],
  [
    'an answer to something else',
    optionReply(1, Buffer.alloc(0), 8),
    /to option 8, expected one to option 7/,
  ],
  [
    'an early reply',
    Buffer.concat([optionReply(3, exportInfo(0x6d)), ack, Buffer.from('x')]),
    /sent data before any request/,
  ],
] as const) {
  test(`the client rejects a handshake with ${what}`, () => {
    const client = new ClientHandshake('e');
    assert.throws(
      () => {
        if (bytes.length !== 18) client.push(greeting);
        client.push(bytes);
      },
      (error) => error instanceof NbdFault && message.test(error.message),
    );
  });
}

test('random bytes never complete the handshake, and cause no error other than NbdFault', () => {
  for (let seed = 1; seed <= 300; seed += 1) {
    const random = randomFrom(seed);
    const junk = () => Buffer.from(Array.from({ length: 30 }, () => Math.floor(random() * 256)));
    const server = new ServerHandshake(served);
    const client = new ClientHandshake('e');
    if (seed % 2 === 0) {
      server.push(client_flags);
      client.push(greeting);
    }
    for (const push of [(b: Buffer) => server.push(b).end, (b: Buffer) => client.push(b).size_bytes]) {
      try {
        for (let times = 0; times < 5; times += 1) assert.equal(push(junk()), null, `seed ${seed}`);
      } catch (error) {
        assert.ok(error instanceof NbdFault, `seed ${seed}: ${String(error)}`);
      }
    }
  }
});
