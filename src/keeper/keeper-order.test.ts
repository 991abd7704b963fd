/**
 * Tests the order in which the keeper fences guests and handles the agent's messages. The keeper runs in this
 * process with a fake clock.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { MasterIpParams } from '../drivers/master-ip/types.ts';
import { encodeLine, LineReader } from '../runtime/json-lines.ts';
import { detectFreezer } from './freezer.ts';
import { Keeper } from './keeper.ts';
import { connectKeeper, type KeeperClient } from './keeper-client.ts';
import { beginBoot, readKeeperFile } from './keeper-file.ts';
import { isDead, relay, until } from './testing/keeper-harness.ts';

const address: MasterIpParams = { netdev: 'lo', ip: '192.0.2.9', netmask: 32, family: 4, script: '' };

test('after the deadline, the keeper fences and drops the master IP before it reads a new lease', {
  timeout: 20_000,
}, async () => {
  const dir = mkdtempSync(join(tmpdir(), 'keeper-order-'));
  const server = createServer();
  const client = new Promise<KeeperClient>((resolve, reject) => {
    server.on('connection', (socket) => {
      socket.once('data', () => connectKeeper({ stream: socket }).then(resolve, reject));
    });
  });
  await new Promise<void>((resolve) => server.listen(join(dir, 'agent.sock'), resolve));
  const clock = { now_ms: 50_000 };
  const seen: string[] = [];
  const { path, file } = beginBoot(dir, 'boot');
  const keeper = new Keeper({
    agent_argv: [process.execPath, '-e', relay, join(dir, 'agent.sock')],
    env: process.env,
    run_dir: dir,
    file_path: path,
    file,
    freezer: detectFreezer(dir, process.getuid?.() ?? -1),
    watchdog: null,
    fence_test: null,
    now_ms: () => clock.now_ms,
    masterIpDriver: async () => ({
      stop: async (params) => void seen.push(`stop ${params.ip}`),
      holds: async () => false,
    }),
    log: () => undefined,
  });
  keeper.start();
  try {
    const agent = await client;
    agent.onMasterDropped((params, error) => seen.push(`told ${params.ip}${error}`));
    agent.setLease(60_000, 2000, false);
    await agent.setMaster(60_000, address);
    assert.deepEqual(readKeeperFile(path)?.master, address, 'on disk before the agent may start it');
    const { pid } = await agent.spawn({
      name: 'guest/web',
      tag: 'web:1',
      argv: ['sleep', '3600'],
      env: {},
      cwd: dir,
      log_file: join(dir, 'web.log'),
      protected: true,
    });
    const fenced = new Promise((resolve) => agent.onFenced(resolve));
    clock.now_ms = 61_000;
    agent.setLease(70_000, 2000, false);
    assert.deepEqual(await fenced, { frozen: [], killed: ['guest/web'] });
    await agent.kill('guest/web', 5000);
    assert.ok(isDead(pid));
    await agent.setMaster(0, null);
    assert.deepEqual(seen, ['stop 192.0.2.9', 'told 192.0.2.9']);
    assert.equal(readKeeperFile(path)?.master, null);
  } finally {
    await keeper.end();
    await new Promise((resolve) => server.close(resolve));
    rmSync(dir, { recursive: true, force: true });
  }
});

test('an agent does not get the reply to a request of its predecessor', { timeout: 30_000 }, async () => {
  const dir = mkdtempSync(join(tmpdir(), 'keeper-order-'));
  const agents: { pid: number; stream: Socket }[] = [];
  const server = createServer((stream) =>
    stream.once('data', (pid) => agents.push({ pid: Number(String(pid)), stream })),
  );
  await new Promise<void>((resolve) => server.listen(join(dir, 'agent.sock'), resolve));
  const removal = Promise.withResolvers<void>();
  const { path, file } = beginBoot(dir, 'boot');
  const keeper = new Keeper({
    agent_argv: [process.execPath, '-e', relay, join(dir, 'agent.sock')],
    env: process.env,
    run_dir: dir,
    file_path: path,
    // Every `sync` waits until this address has been removed.
    file: { ...file, master: address },
    freezer: detectFreezer(dir, process.getuid?.() ?? -1),
    watchdog: null,
    fence_test: null,
    now_ms: () => 50_000,
    masterIpDriver: async () => ({ stop: () => removal.promise, holds: async () => false }),
    log: () => undefined,
  });
  /** Lets the next agent send a `sync`, and collects the ids of the replies that it gets. */
  async function sync(id: number) {
    await until('an agent', () => agents.length > 0);
    const { pid, stream } = agents.shift()!;
    const replies: unknown[] = [];
    const reader = new LineReader((line) => line.type === 'reply' && replies.push(line.id));
    stream.on('data', (chunk: Buffer) => reader.push(chunk));
    stream.write(encodeLine({ type: 'sync', id }));
    stream.write(encodeLine({ type: 'list', id: 9 }));
    await until('the keeper has read both requests', () => replies.includes(9));
    return { pid, replies };
  }
  keeper.start();
  try {
    process.kill((await sync(1)).pid, 'SIGKILL');
    const { replies } = await sync(2);
    removal.resolve();
    await until('the reply', () => replies.includes(2));
    assert.deepEqual(replies, [9, 2]);
  } finally {
    await keeper.end();
    await new Promise((resolve) => server.close(resolve));
    rmSync(dir, { recursive: true, force: true });
  }
});
