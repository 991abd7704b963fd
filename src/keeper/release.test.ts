import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { accept, stateWith, three_nodes } from '../config/testing/fixtures.ts';
import { loadOrCreateIdentity } from '../node/base/secrets/identity.ts';
import { checkRelease } from '../node/cluster/lease/release-check.ts';
import { bootTimeMs } from './boot-clock.ts';
import { flushDisks, type SignedRelease, sharedMounts, signRelease, tellRelease } from './release.ts';
import { KeeperHarness, until } from './testing/keeper-harness.ts';

test('a signed release is valid only for the node that signed it', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'release-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const { peer_id } = await loadOrCreateIdentity(dir);
  const state = stateWith(...three_nodes);
  accept(state, {
    type: 'token-add',
    time: 1,
    id: 't4',
    secret_hash: 'ab'.repeat(32),
    expires: 2e9,
    group: 'group-1',
    master_capable: true,
    vm_capable: true,
  });
  accept(state, {
    type: 'node-join',
    time: 1,
    token: 't4',
    secret_hash: 'ab'.repeat(32),
    peer_id,
    uuid: 'node-4',
    name: 'node4',
    addresses: [],
    primary_ip: '192.0.2.14',
    boot: 1,
  });
  const release = { node: 'node-4', boot: 1, epochs: [{ uuid: 'web', epoch: 3 }] };
  const signed = await signRelease(dir, release);
  assert.deepEqual(await checkRelease(state, signed), release);
  assert.equal(await checkRelease(state, { ...signed, text: signed.text.replace('3', '4') }), null);
  assert.equal(await checkRelease(state, await signRelease(dir, { ...release, node: 'node-7' })), null);
  for (const wrong of [null, 'x', { text: '{', signature: '' }, { text: '{}', signature: '' }])
    assert.equal(await checkRelease(state, wrong), null);
});

test('only shared file systems are selected for flushing', () => {
  const mounts = 'proc /proc proc rw 0 0\n/dev/sda / ext4 rw 0 0\nnas:/a /srv/a\\040b nfs4 rw 0 0\n';
  assert.deepEqual(sharedMounts(mounts), ['/srv/a b']);
});

test('flushing a shared file system whose server hangs fails at the timeout', {
  timeout: 20_000,
}, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'flush-'));
  const path = process.env['PATH'] ?? '';
  t.after(() => {
    process.env['PATH'] = path;
    rmSync(dir, { recursive: true });
  });
  // This fake `sync` ignores SIGTERM, like one that waits for a hung device.
  writeFileSync(join(dir, 'sync'), "#!/bin/sh\ntrap '' TERM\nexec sleep 60\n", { mode: 0o700 });
  process.env['PATH'] = `${dir}:${path}`;
  await assert.rejects(flushDisks(['/srv/shared'], 200), /could not be flushed within 0.2 s/);
});

/**
 * Starts an HTTP server and returns its URL. It answers with these statuses in turn and repeats the last.
 * With an empty list it never answers.
 */
async function answering(
  t: TestContext,
  statuses: readonly number[],
  onAsked: () => void = () => undefined,
): Promise<string> {
  const left = [...statuses];
  const server = createServer((request, response) => {
    request.resume();
    onAsked();
    const status = left.length > 1 ? left.shift() : left[0];
    if (status !== undefined) response.writeHead(status).end();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/released`;
}

for (const [title, statuses] of [
  ['a release is delivered once one agent accepts it, even if another never answers', [200]],
  ['an agent without a leader is asked again at once, even if another never answers', [503, 503, 200]],
] as const)
  test(title, { timeout: 20_000 }, async (t) => {
    const urls = [await answering(t, []), await answering(t, statuses)];
    const told = tellRelease({ text: '', signature: '' }, urls);
    const late = new Promise((resolve) => setTimeout(resolve, 2_000, 'late').unref());
    assert.equal(await Promise.race([told, late]), true, 'before the silent one is given up');
  });

test('if the first agent accepts a release, no other agent is asked', async (t) => {
  const asked: string[] = [];
  const urls = await Promise.all(['a', 'b', 'c'].map((name) => answering(t, [200], () => asked.push(name))));
  assert.equal(await tellRelease({ text: '', signature: '' }, urls), true);
  // Wait longer than the delay after which the other URLs would be tried.
  await new Promise((resolve) => setTimeout(resolve, 600));
  assert.deepEqual(asked, ['a']);
});

test('if the agent hangs, the keeper releases the guest, and never restarts that epoch', async () => {
  const told: SignedRelease[] = [];
  const server = createServer((request, response) => {
    let body = '';
    request.on('data', (bytes) => {
      body += bytes;
    });
    request.on('end', () => {
      told.push(JSON.parse(body));
      response.writeHead(200).end();
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const harness = await KeeperHarness.start();
  try {
    await loadOrCreateIdentity(join(harness.dir, 'data'));
    const { client, pid } = await harness.agent(60_000);
    const peers = [`http://127.0.0.1:${(server.address() as AddressInfo).port}/released`];
    client.setPeers('node-2', peers);
    client.setLease(bootTimeMs() + 2_500, 1000, false);
    // The fake guest has no monitor to drain its I/O, so the keeper must kill it instead of freezing it.
    await client.spawn(harness.spec('web', { tag: 'web:4', needs_drain: true }));
    process.kill(pid, 'SIGSTOP');
    await until('it is told', () => told.length > 0, 20_000);
    process.kill(pid, 'SIGKILL');
    assert.deepEqual(JSON.parse(told[0]!.text), {
      node: 'node-2',
      boot: 1,
      epochs: [{ uuid: 'web', epoch: 4 }],
    });
    const file = JSON.parse(readFileSync(join(harness.dir, 'data', 'keeper.json'), 'utf8'));
    assert.deepEqual(file.released, { web: 4 });
    const last = await harness.agent(60_000);
    assert.deepEqual(last.client.released, { web: 4 });
    last.client.setLease(bootTimeMs() + 60_000, 1000, false);
    await assert.rejects(
      last.client.spawn(harness.spec('web', { tag: 'web:4' })),
      /has already released web:4/,
    );
    await last.client.spawn(harness.spec('web', { tag: 'web:5' }));

    // When the host shuts down, the keeper ends the remaining guests and reports them as released too.
    last.client.setPeers('node-2', peers);
    const ended = new Promise((resolve) => harness.keeper.once('exit', resolve));
    harness.keeper.kill('SIGTERM');
    await ended;
    assert.deepEqual(JSON.parse(told.at(-1)!.text).epochs, [{ uuid: 'web', epoch: 5 }]);
  } finally {
    await harness.close();
    server.close();
  }
});
