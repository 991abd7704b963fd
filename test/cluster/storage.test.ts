/**
 * Tests storage that is not mounted, not really shared, full or hung, and other faults that `cluster verify`
 * must report.
 */

import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { poolsDir } from '../../cli/lab/layout.ts';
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

  const poolDir = (name: string) => join(poolsDir(lab.dir), name);
  const create = (name: string, pool: string) =>
    `instance add -t file --disk 0:size=4m,pool=${pool} --ignore-ipolicy -o noop --no-install --no-start -B memory=32m -n ${home} ${name}`;
  const skein = (line: string) => run(...line.split(' '));
  async function fails(line: string, message: RegExp): Promise<void> {
    const { code, stdout, stderr } = await cli(lab, leader, line.split(' '));
    assert.notEqual(code, 0, line);
    assert.match(stdout + stderr, message);
  }
  const shows = (line: string, text: RegExp) =>
    waitUntil(
      async () => text.test((await cli(lab, leader, line.split(' '))).stdout),
      `${line} shows ${text}`,
      90_000,
      500,
    );

  test('a pool must exist, be shared if it says so, and overlap nothing through links or mounts', async () => {
    await skein(`storage pool add fast --dir ${poolDir('fast')}`);
    const [link, bound] = [join(lab.dir, 'link'), join(lab.dir, 'bound')];
    symlinkSync(poolDir('fast'), link);
    mkdirSync(bound);
    on(home, 'mkdir', join(link, 'inner'));
    on(home, 'mount', '--bind', join(link, 'inner'), bound);
    for (const line of [
      `storage pool add b --dir ${bound}`,
      `backup target add b ${link}/b --node ${home}`,
      `cluster modify --file-storage-dir ${link}`,
    ])
      await fails(line, /overlaps storage pool fast/);
    await fails(
      `storage pool add b --dir ${lab.node(home).data_dir} --nodes ${home}`,
      /overlaps Skein's own files/,
    );
    await fails(`storage pool add b --dir ${poolDir('typo')}`, /does not exist/);
    await fails(`storage pool add b --shared-dir ${poolDir('bulk')}`, /is not shared/);
    for (const { name } of lab.nodes) assert.equal(String(on(name, 'ls', '-A', poolDir('bulk'))), '');
    on(home, 'umount', bound);
    await skein(`storage pool add nas --shared-dir ${bound} --nodes ${home},${other}`);
    await skein(create('on-nas', 'nas').replace('-t file', '-t sharedfile'));
    assert.equal((await verify()).stdout, 'No errors found.\n');
    await skein('storage pool modify nas --all-nodes');
  });

  test('a pool that is not mounted gets no disk and loses none, and a full pool leaves the others alone', async () => {
    await skein(create('kept', 'fast'));
    await skein(
      create('pair', 'fast').replace('-t file', '-t mirror').replace(`-n ${home}`, `-n ${other}:${home}`),
    );
    on(home, 'mount', '-t', 'tmpfs', '-o', 'size=8m', 'none', poolDir('fast'));
    const advice = new RegExp(`skein storage pool mark fast ${home}`);
    for (const line of [
      create('new', 'fast'),
      'instance recreate-disks kept',
      'instance remove -f kept',
      'cluster verify',
    ])
      await fails(line, advice);
    await shows('storage pool list', advice);
    await skein('instance start pair');
    assert.equal(String(on(home, 'ls', '-A', poolDir('fast'))), '');
    await fails('storage pool remove fast', /holds disk\/0 of (kept|pair)/);

    await skein(`storage pool mark -f fast ${home}`);
    on(home, 'fallocate', '-l', '8M', join(poolDir('fast'), 'filler'));
    await fails(create('new', 'fast'), /space|free/);
    await skein(create('beside', 'default-dir'));
    await waitUntil(
      async () =>
        (await lab.node(leader).call('health', {})).problems.some(
          ({ id }) => id === `pool-nearly-full/${home}/pool/fast`,
        ),
      'the problem of the full pool',
    );
    await fails('cluster verify', /orphaned file .*filler/);
    on(home, 'umount', '--lazy', poolDir('fast'));
    // The host remembers the mount on which it last saw the pool, so it must be told that the pool is back.
    await shows('storage pool list', advice);
    await skein(`storage pool mark -f fast ${home}`);
    await shows('storage pool list', /^(?!.*lacks the marker)/s);
    await skein('instance remove -f kept');
    await skein('instance remove -f --shutdown-timeout 0 pair');
    await skein('storage pool remove fast');
    assert.equal(String(on(home, 'ls', '-A', poolDir('fast'))), 'inner\n');
  });

  test('a share and a pool that hang are reported, and harm nothing that is not on them', {
    skip: no_bindfs,
  }, async () => {
    const nodes = [leader, home, other];
    await skein(`storage pool add bulk --dir ${poolDir('bulk')} --nodes ${home}`);
    for (const [node, path] of [
      ...nodes.map((each) => [each, shared] as const),
      [home, poolDir('bulk')] as const,
    ]) {
      mounts.push(
        spawn('nsenter', [...enter(node), 'bindfs', '-f', '-o', 'nonempty', path, path], {
          stdio: 'ignore',
        }),
      );
      const table = `/proc/${keeperPid(lab, node)}/mounts`;
      await waitUntil(() => readFileSync(table, 'utf8').includes(`${path} fuse`), `bindfs on ${node}`);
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
    await shows('storage pool list', /^bulk .*does not answer/m);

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
