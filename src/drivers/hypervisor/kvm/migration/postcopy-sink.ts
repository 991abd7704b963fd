/**
 * Ends a post-copy whose target hangs or is gone, so that its guest can continue on the source. QEMU lets it
 * do so only after the migration has ended. QEMU 10 refuses to cancel a post-copy, and QEMU 7.2 can crash.
 * The migration is therefore recovered to a socket that claims to have every page, and completes there.
 *
 * This is correct only if the guest has not run on the target.
 */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { steadyMs } from '../../../process/steady-clock.ts';
import { command_timeout_ms, pause, type Talk } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import { query } from './migration-info.ts';
import { pausePostcopy } from './postcopy.ts';

/** These numbers are part of QEMU's migration stream, which stays compatible between its versions. */
const commands = { resume: 9, send_bitmap: 10 } as const;
const answers = { shut: 1, bitmap: 5, resumed: 6 } as const;
const command_header_bytes = 5;
const bitmap_end = Buffer.from('0123456789abcdef', 'hex');
const page_bytes = 4096;

/** QEMU has sent the end of its stream if it has been silent for this long. */
const quiet_ms = 500;
const status_timeout_ms = 15_000;
const poll_ms = 20;

/** Returns the size in bytes of each block of the guest's memory, by its name. */
async function memoryBlocks(client: QmpClient): Promise<ReadonlyMap<string, number>> {
  const line = { 'command-line': 'info ramblock' };
  const table = String(await client.execute('human-monitor-command', line, command_timeout_ms));
  const rows = table.matchAll(/^\s*(\S.*?)\s+\d+ \w+\s+0x\w+\s+(0x\w+)/gm);
  return new Map([...rows].map(([, name, used]) => [name!, Number(used)]));
}

function answer(type: number, data: Buffer): Buffer {
  const header = Buffer.alloc(4);
  header.writeUInt16BE(type);
  header.writeUInt16BE(data.length, 2);
  return Buffer.concat([header, data]);
}

function fullBitmap(block_bytes: number): Buffer {
  const bits = Buffer.alloc(Math.ceil(block_bytes / page_bytes / 64) * 8, 0xff);
  const size = Buffer.alloc(8);
  size.writeBigUInt64BE(BigInt(bits.length));
  return Buffer.concat([size, bits, bitmap_end]);
}

function playTarget(socket: Socket, blocks: ReadonlyMap<string, number>): void {
  let unread = Buffer.alloc(0);
  let is_resumed = false;
  let quiet: NodeJS.Timeout | undefined;
  socket.on('error', () => undefined).setTimeout(status_timeout_ms, () => socket.destroy());
  socket.on('data', (chunk: Buffer) => {
    if (is_resumed) {
      quiet ??= setTimeout(() => socket.write(answer(answers.shut, Buffer.alloc(4))), quiet_ms);
      return void quiet.refresh();
    }
    unread = Buffer.concat([unread, chunk]);
    while (unread.length >= command_header_bytes) {
      const [type, end] = [unread.readUInt16BE(1), command_header_bytes + unread.readUInt16BE(3)];
      if (unread.length < end) return;
      const data = unread.subarray(command_header_bytes, end);
      unread = unread.subarray(end);
      const block_bytes = blocks.get(data.toString('utf8', 1));
      is_resumed = type === commands.resume;
      if (is_resumed) socket.write(answer(answers.resumed, Buffer.of(0, 0, 0, 1)));
      else if (type !== commands.send_bitmap || block_bytes === undefined) return void socket.destroy();
      else socket.write(Buffer.concat([answer(answers.bitmap, data), fullBitmap(block_bytes)]));
    }
  });
}

async function awaitStatus(talk: Talk, ...wanted: readonly string[]): Promise<string> {
  for (const deadline_ms = steadyMs() + status_timeout_ms; ; await pause(poll_ms)) {
    const { status = '' } = await talk(query);
    if (wanted.includes(status) || steadyMs() > deadline_ms) return status;
  }
}

/** Resolves to whether the migration has ended. */
export async function endPostcopyHere(talk: Talk): Promise<boolean> {
  const ended = ['completed', 'failed'];
  await talk(pausePostcopy);
  const status = await awaitStatus(talk, 'postcopy-paused', ...ended);
  if (status !== 'postcopy-paused') return ended.includes(status);
  const blocks = await talk(memoryBlocks);
  const server = createServer((socket) => playTarget(socket.unref(), blocks));
  try {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const uri = `tcp:127.0.0.1:${(server.address() as AddressInfo).port}`;
    await talk(async (client) => {
      // No memory is sent, and the next migration sets its own key.
      await client.execute('migrate-set-parameters', { 'tls-creds': '' }, command_timeout_ms);
      await client.execute('migrate', { uri, resume: true }, command_timeout_ms);
    });
    return ended.includes(await awaitStatus(talk, ...ended));
  } finally {
    server.close();
  }
}
