/**
 * Hosts lose their system disk or all their disks (docs/runbooks/replace-host.md), with real agents and
 * files.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { imageNames } from './image-names.ts';
import { cli, cliOk, rowOf, statusOf, suiteLab, waitForVoters, waitUntil, withLab } from './support.ts';

const started = suiteLab({ hypervisor: 'kvm' });

test('a reinstalled host takes its former place', { timeout: 600_000 }, async (t) => {
  const lab = started();
  const skein = (line: string) => cliOk(lab, 'n1', line.split(' '), { timeout_ms: 180_000 });
  const instanceOf = (name: string) => rowOf(lab, 'n1', 'instance', name);
  const inSync = (name: string) =>
    waitUntil(async () => (await instanceOf(name)).mirror === 'in sync', `${name} to be in sync`);
  const isLost = (name: string) =>
    waitUntil(async () => (await rowOf(lab, 'n1', 'node', name)).health === 'lost', `${name} to be lost`);
  function imageOf(node: string, name: string): string {
    const folder = join(lab.node(node).disk_dir!, name);
    return join(folder, imageNames(folder)[0]!);
  }
  const data = randomBytes(16 << 20);
  const hasData = (node: string, name: string): boolean => readFileSync(imageOf(node, name)).equals(data);
  const add = (name: string, place: string) =>
    skein(`instance add ${place} -s 16m --no-install --no-start --no-nics -B memory=128 ${name}`);

  await add('files', '-t file -n n2');
  writeFileSync(imageOf('n2', 'files'), data, { flag: 'r+' });
  for (const name of ['only', 'both']) {
    await add(name, '-t mirror -n n2:n3');
    await inSync(name);
    await skein(`instance activate-disks ${name}`);
    writeFileSync(imageOf('n2', name), data, { flag: 'r+' });
  }
  await skein('instance deactivate-disks both');
  await inSync('both');
  const before = (await statusOf(lab, 'n2'))!;
  const { data_dir } = lab.node('n2');
  await labPowerOff(lab, 'n2');
  renameSync(data_dir, `${data_dir}.old`);
  // This replica must not be trusted, because n3 has a good one.
  writeFileSync(imageOf('n2', 'both'), 'damaged', { flag: 'r+' });
  await labPowerOn(lab, 'n2');

  await t.test('not before the old system is confirmed to be off', async () => {
    await isLost('n2');
    assert.match(
      (await cli(lab, 'n1', ['node', 'add', '--readd', 'n2'])).stderr,
      /skein node confirm-off n2/,
    );
  });

  await t.test(
    'it keeps its local disks and the only replica in sync, and the others are resynced',
    async () => {
      await skein('node confirm-off --yes n2');
      const [, ...command] = (await skein('node add --readd n2')).trim().split(' ');
      await cliOk(lab, 'n2', command);
      await skein('instance deactivate-disks only');
      for (const name of ['only', 'both']) await inSync(name);
      assert.deepEqual([(await instanceOf('only')).pnode, (await instanceOf('both')).pnode], ['n2', 'n3']);
      assert.deepEqual(
        [
          hasData('n2', 'files'),
          ...['n2', 'n3'].flatMap((node) => [hasData(node, 'only'), hasData(node, 'both')]),
        ],
        Array(5).fill(true),
      );
      await skein('instance startup files');
      await skein('instance shutdown --timeout 0 files');
      await waitForVoters(lab, 3);
      const after = (await statusOf(lab, 'n2'))!;
      assert.ok(after.member > before.member && after.peer_id !== before.peer_id);
      await skein('cluster verify');
    },
  );

  await t.test('a replica that is out of sync is not used while the primary node is up', async () => {
    await skein('instance activate-disks only');
    const { stderr } = await cli(lab, 'n1', 'instance failover -f --from-kept-replica -n n3 only'.split(' '));
    assert.match(
      stderr,
      /n3 has no kept replica .* lacks the latest writes, and can be used only if node \w+ is lost/,
    );
  });

  await t.test('the old system is no member any more', async () => {
    await labPowerOff(lab, 'n2');
    rmSync(data_dir, { recursive: true });
    renameSync(`${data_dir}.old`, data_dir);
    await labPowerOn(lab, 'n2');
    await isLost('n2');
    const { peer_id, lease_valid, connections } = (await statusOf(lab, 'n2'))!;
    assert.deepEqual([peer_id, lease_valid, connections], [before.peer_id, false, 0]);
  });

  await t.test('an instance of a lost host is rescued from a replica that is out of sync', async () => {
    await skein('node confirm-off --yes n2');
    assert.match(await skein('instance why only'), /--from-kept-replica -n n3 only/);
    assert.match(
      (await cli(lab, 'n1', ['instance', 'remove', '-f', 'only'])).stderr,
      /node n3 still has a replica/,
    );
    await skein('instance failover -f --from-kept-replica -n n3 only');
    const { pnode, kept_replicas } = await instanceOf('only');
    assert.deepEqual([pnode, kept_replicas, hasData('n3', 'only')], ['n3', ['n2'], true]);
    await skein('instance startup only');
  });
});

test('a copy of a data directory is refused on another machine', { timeout: 300_000 }, async (t) => {
  const lab = await withLab(t, { nodes: 4 });
  const skein = (line: string) => cliOk(lab, 'n1', line.split(' '));
  const [original, other] = [lab.node('n3'), lab.node('n4')];
  await skein('node remove --force n4');
  await labPowerOff(lab, 'n4');
  rmSync(other.data_dir, { recursive: true });
  // The hosts of a lab share their process IDs, so the copy would see the original's keeper.
  cpSync(original.data_dir, other.data_dir, {
    recursive: true,
    filter: (path) => !path.endsWith('keeper.pid'),
  });
  const { boot } = await rowOf(lab, 'n1', 'node', 'n3');
  await labPowerOn(lab, 'n4');

  const alerts = async () => (await cli(lab, 'n1', ['alert', 'list'])).stdout.replace(/\s+/g, ' ');
  await waitUntil(async () => /Another machine claims to be node n3/.test(await alerts()), 'the alert');
  assert.match(await alerts(), /n4 \(.*\) has the data directory of n3 \(/);
  assert.doesNotMatch(await alerts(), /--primary-ip/);
  const { stdout, stderr } = await cli(lab, 'n1', ['cluster', 'verify']);
  assert.match(
    `${stdout}${stderr}`.replace(/\s+/g, ' '),
    /n4, which has a copy of the data directory of node n3/,
  );
  const copy = (await statusOf(lab, 'n4'))!;
  assert.deepEqual([copy.lease_valid, (await statusOf(lab, 'n3'))!.lease_valid], [false, true]);
  assert.doesNotMatch(copy.warnings.join(), /--primary-ip|renumber/);
  assert.equal((await rowOf(lab, 'n1', 'node', 'n3')).boot, boot);

  await labPowerOff(lab, 'n3');
  await waitUntil(async () => (await rowOf(lab, 'n1', 'node', 'n3')).health === 'lost', 'n3 to be lost');
  assert.equal((await statusOf(lab, 'n4'))!.lease_valid, false);
  await skein('node confirm-off --yes n3');
  await waitUntil(
    async () => (await statusOf(lab, 'n4'))?.lease_valid === true,
    'the new machine to get a lease',
  );
});
