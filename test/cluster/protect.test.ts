/** Guests that were started on one or two hosts are protected after the third has joined, and fail over. */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { initParams } from '../../cli/lab/lab.ts';
import { bootSector } from '../walk/guest.ts';
import { cli, cliOk, rowOf, suiteLab, waitUntil } from './support.ts';
import { addGuest, countedOn, countOnConsole, runsOnce } from './support-guest.ts';

describe('protecting the guests of a cluster that has grown', () => {
  const lab = suiteLab({ hypervisor: 'kvm', lease: 'default', init: false });
  const attempt = (line: string) => cli(lab(), 'n3', line.split(' '), { timeout_ms: 180_000 });
  const run = (line: string, via = 'n3') => cliOk(lab(), via, line.split(' '), { timeout_ms: 180_000 });
  const json = async (line: string) => JSON.parse((await attempt(`--json ${line}`)).stdout);
  const processOf = (name: string) => runsOnce(lab(), 'n3', name);
  const pids = (...names: string[]) => Promise.all(names.map(async (name) => (await processOf(name)).pid));
  const results = async (options: string) =>
    Object.fromEntries((await json(`ha protect ${options}`)).map(({ name, result }) => [name, result]));
  const readiness = async () =>
    Object.fromEntries((await json('cluster readiness')).checks.map(({ id, status }) => [id, status]));

  async function addHost(name: string): Promise<void> {
    await run(`join ${JSON.parse(await run('--json node add', 'n1')).token}`, name);
  }

  before(async () => {
    const image = join(lab().dir, 'image');
    writeFileSync(image, bootSector(16));
    const addSmall = (name: string, template: string) =>
      run(
        `instance add -t ${template} -n n1 -s 32m -O os-image=${image} --no-nics -B memory=16m ${name}`,
        'n1',
      );
    await lab().node('n1').call('cluster.init', initParams(lab().record), { timeout_ms: 60_000 });
    await addSmall('blocked', 'file');
    await run('snapshot create blocked first', 'n1');
    await addSmall('local', 'file');
    await addGuest(lab(), 'n1', 'first', 'n1', { template: 'file' });
    await countOnConsole(lab(), 'n1', 'first', 1);
    await addSmall('shared', 'sharedfile');
    await addHost('n2');
    await addGuest(lab(), 'n1', 'mirrored', 'n1:n2', { template: 'mirror' });
    await addSmall('scratch', 'file');
    // A guest with a pending change of its disks must stop for a conversion.
    for (const name of ['local', 'scratch'])
      await run(`instance modify --no-hotplug --disk add:size=1m ${name}`, 'n1');
    await countOnConsole(lab(), 'n1', 'mirrored', 1);
    await addHost('n3');
  });

  test('a dry run changes nothing, and no report promises a failover', async () => {
    const earlier = await pids('local', 'shared', 'mirrored');
    assert.deepEqual(await results('--all --allow-restart --dry-run'), {
      blocked: 'unprotected',
      first: 'planned',
      local: 'planned',
      mirrored: 'planned',
      scratch: 'skipped',
      shared: 'planned',
    });
    assert.deepEqual(await pids('local', 'shared', 'mirrored'), earlier);
    assert.partialDeepStrictEqual(await readiness(), { hosts: 'done', protection: 'missing' });
    assert.match(await run('ha what-if n1'), /shared would stay down: .*skein ha protect shared/);
  });

  test('guests that can migrate are protected without a restart', async () => {
    const earlier = await pids('local');
    const planned = (await attempt('ha protect --all --dry-run')).stdout;
    const { code, stdout, stderr } = await attempt('ha protect --all');
    const migrated = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map(([, name]) => name);
    assert.deepEqual(migrated(planned, /would migrate instance (\w+)/g), ['first', 'mirrored', 'shared']);
    assert.deepEqual(migrated(stderr, /Instance (\w+) now runs on/g), ['first', 'mirrored', 'shared']);
    assert.match(
      stdout,
      /first is now protected.*mirrored is now protected.*shared is now protected/s,
      stdout + stderr,
    );
    assert.match(stdout, /local is not protected.*skein ha protect --allow-restart local/);
    assert.doesNotMatch(stdout, /--allow-restart blocked/);
    assert.equal(code, 1);
    assert.deepEqual(await pids('local'), earlier);
    await waitUntil(() => countedOn(lab(), 'n2', 'mirrored') > 0, 'the guest to count on without a boot');
    const { node } = await processOf('first');
    await waitUntil(
      () => countedOn(lab(), node, 'first') > 0,
      'the converted guest to count on without a boot',
    );
    assert.match(await run('ha add mirrored'), /already protected/);
    assert.doesNotMatch((await attempt('cluster capacity')).stdout, /Any one node can fail/);
    assert.equal((await lab().node('n3').call('health', {})).redundancy.survives, false);
  });

  test('local disks are mirrored with a restart, and a guest that cannot be converted is not stopped', async () => {
    const earlier = await pids('blocked', 'scratch', 'mirrored');
    assert.partialDeepStrictEqual(await results('--all --allow-restart --shutdown-timeout 1s'), {
      blocked: 'unprotected',
      local: 'protected',
      scratch: 'skipped',
    });
    assert.deepEqual(await pids('blocked', 'scratch', 'mirrored'), earlier);
  });

  test('a guest starts again if its conversion fails after the shutdown', async () => {
    const earlier = await pids('scratch');
    const running = attempt('ha protect --allow-restart --shutdown-timeout 5s scratch');
    await waitUntil(
      async () => (await rowOf(lab(), 'n3', 'instance', 'scratch')).admin_state === 'down',
      'the shutdown',
    );
    // These files are in the way of the directory for the secondary replica.
    for (const node of ['n2', 'n3']) writeFileSync(join(lab().node(node).disk_dir, 'scratch'), '');
    assert.match((await running).stdout, /scratch is not protected. Error: /);
    assert.notDeepEqual(await pids('scratch'), earlier);
    for (const node of ['n2', 'n3']) rmSync(join(lab().node(node).disk_dir, 'scratch'));
  });

  test('the protected guests fail over, and the dead host is one problem', async () => {
    const names = ['first', 'local', 'shared', 'mirrored'];
    for (const name of names)
      if ((await processOf(name)).node !== 'n1') await run(`instance migrate -f -n n1 ${name}`);
    await run(`ha protect ${names.join(' ')}`);
    await labPowerOff(lab(), 'n1');
    for (const name of names) assert.notEqual((await processOf(name)).node, 'n1');
    const { failures } = await lab().node('n3').call('health', {});
    assert.deepEqual(
      failures.filter(({ kind }) => !kind.endsWith('-nearly-full')).map(({ kind }) => kind),
      ['node-lost'],
    );
    assert.partialDeepStrictEqual(await readiness(), {
      hosts: 'missing',
      cpus: 'unknown',
      protection: 'missing',
    });
  });
});
