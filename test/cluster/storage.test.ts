/**
 * Tests a shared directory that is not really shared or that hangs, and other faults that `cluster verify`
 * must report.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import {
  cli,
  cliOk,
  keeperPid,
  type Lab,
  leaderOf,
  othersThan,
  rowOf,
  statusOf,
  suiteLab,
  waitUntil,
} from './support.ts';
import { guestProcesses } from './support-guest.ts';
import { inSync, instance } from './support-mirror.ts';

const no_bindfs = spawnSync('bindfs', ['--version']).error !== undefined && 'needs the Debian package bindfs';

describe('storage that fails', { timeout: 600_000 }, () => {
  const mounts: ChildProcess[] = [];
  // This must run before the lab's clean-up, which would hang on a stopped mount.
  after(() => {
    for (const mount of mounts) mount.kill('SIGKILL');
  });
  const started = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  let lab: Lab;
  let leader: string;
  let home: string;
  let other: string;
  let shared: string;

  const enter = (node: string) => ['-t', String(keeperPid(lab, node)), '-m', '-n'];
  const on = (node: string, ...argv: readonly string[]) => execFileSync('nsenter', [...enter(node), ...argv]);
  const run = (...argv: readonly string[]) => cliOk(lab, leader, argv);
  const verify = () => cli(lab, leader, ['cluster', 'verify']);
  const add = (name: string, template: string, nodes: string) =>
    run(
      'instance',
      'add',
      '-t',
      template,
      '-s',
      '16m',
      '-o',
      'noop',
      '--no-install',
      '-B',
      'memory=32m',
      '-n',
      nodes,
      name,
    );

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
    [home = '', other = ''] = othersThan(lab, leader);
    shared = join(lab.dir, 'shared');
  });

  test('a master IP that cannot be held and a default bridge that is missing are errors', async () => {
    await run('cluster', 'modify', '--force', '--nic-parameters', 'link=br9');
    // No other host has this interface, so the leader does not hand over.
    on(leader, 'ip', 'link', 'add', 'service', 'up', 'type', 'bridge');
    await run('cluster', 'modify', '--force', '--master-netdev', 'service');
    on(leader, 'ip', 'link', 'del', 'service');
    const { code, stdout } = await verify();
    assert.equal(code, 1);
    assert.match(stdout, new RegExp(`ERROR: node ${leader}: is the leader but does not hold the master IP`));
    assert.match(stdout, new RegExp(`ERROR: node ${other}: .*default link: bridge "br9" does not exist`));
    await run('cluster', 'modify', '--master-netdev', 'br0', '--nic-parameters', 'link=br0');
  });

  test('a node without the share is a warning until an instance needs it, then an error', async () => {
    assert.equal((await verify()).stdout, 'No errors found.\n');
    on(other, 'mount', '-t', 'tmpfs', 'none', shared);
    const unused = await verify();
    assert.equal(unused.code, 0, unused.stdout);
    assert.match(unused.stdout, new RegExp(`WARNING: node ${other}: .* is not shared with node`));
    await add('on-share', 'sharedfile', home);
    const used = await verify();
    assert.equal(used.code, 1);
    assert.match(used.stdout, new RegExp(`ERROR: node ${other}: .* is not shared with node`));
    assert.match(used.stdout, new RegExp(`ERROR: node ${other}: cannot access the shared disks of on-share`));
    on(other, 'umount', '--lazy', shared);
  });

  test('a share that hangs is reported, and harms nothing that is not on it', {
    skip: no_bindfs,
  }, async () => {
    const nodes = [leader, home, other];
    for (const node of nodes) {
      mounts.push(
        spawn('nsenter', [...enter(node), 'bindfs', '-f', '-o', 'nonempty', shared, shared], {
          stdio: 'ignore',
        }),
      );
      const table = `/proc/${keeperPid(lab, node)}/mounts`;
      await waitUntil(() => readFileSync(table, 'utf8').includes(`${shared} fuse`), `bindfs on ${node}`);
    }
    await add(instance, 'mirror', `${home}:${other}`);
    for (const name of [instance, 'on-share']) await run('instance', 'startup', name);
    await inSync(lab, leader);
    const guest = guestProcesses(lab, instance);
    assert.equal(guest.length, 1);

    for (const mount of mounts) mount.kill('SIGSTOP');
    await Promise.all(Array.from({ length: 6 }, () => run('cluster', 'verify', '--submit')));
    await add('local', 'file', home);
    await run('instance', 'startup', 'local');
    const warnings = async (node: string) =>
      (await statusOf(lab, node, 10_000))?.warnings.filter((text) =>
        text.includes(`${shared} does not answer`),
      );
    await waitUntil(async () => (await warnings(leader))?.length === nodes.length, 'a warning for each node');
    assert.equal((await warnings(home))?.length, 1);

    const { code, stdout } = await verify();
    assert.equal(code, 1);
    assert.match(stdout, new RegExp(`ERROR: node ${home}: shared storage directory .* does not answer`));
    await cliOk(lab, other, ['tag', 'add', 'cluster', 'during']);
    assert.deepEqual(
      guestProcesses(lab, instance),
      guest,
      'the mirrored guest is neither paused nor restarted',
    );
    for (const node of nodes) assert.equal((await rowOf(lab, leader, 'node', node)).health, 'member');
    for (const name of [instance, 'local'])
      await waitUntil(
        async () => (await rowOf(lab, leader, 'instance', name)).status === 'running',
        `${name} is reported`,
      );

    for (const mount of mounts) mount.kill('SIGCONT');
    await waitUntil(async () => (await verify()).code === 0, 'cluster verify passes again');
  });
});
