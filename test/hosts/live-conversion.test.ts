/**
 * A guest that writes numbered records is converted back and forth while agents die, and loses none of them.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { killHost } from '../../cli/lab/host.ts';
import { poolsDir } from '../../cli/lab/layout.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import { guestFiles } from '../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { withMonitor } from '../../src/drivers/hypervisor/kvm/guest-monitor.ts';
import { imageNames } from '../cluster/image-names.ts';
import {
  agentPid,
  cli,
  cliOk,
  killAgent,
  type Lab,
  leaderOf,
  othersThan,
  rowOf,
  submit,
  waitForJob,
  waitUntil,
  withLab,
} from '../cluster/support.ts';
import { consoleLog, runsOnce } from '../cluster/support-guest.ts';
import { missingRecords, record_disk_mib, recordGuest } from '../long/record-guest.ts';

const name = 'web1';
const disk_mib = 3 * record_disk_mib;

const filesIn = (dir: string): readonly string[] =>
  existsSync(dir) ? imageNames(dir).map((file) => join(dir, file)) : [];

function observe(lab: Lab) {
  const files = (node: string) => guestFiles(join(lab.node(node).run_dir, 'kvm'), name);
  /**
   * Returns the record numbers that the guest has printed on a node after `letter`: A for a written record, F
   * for the last record found at boot.
   */
  const said = (node: string, letter: string): readonly number[] =>
    [...consoleLog(lab, node, name).matchAll(new RegExp(`${letter} ([0-9a-f]{8})\n`, 'g'))].map(
      ([, hex = '']) => Number.parseInt(hex, 16),
    );
  const ask = async (node: string, command: string): Promise<string> =>
    JSON.stringify(
      await withMonitor(files(node), 20_000, (client) => client.execute(command, undefined, 20_000)),
    );
  return {
    said,
    ask,
    isMoving: (node: string, field = 'moves'): boolean =>
      readFileSync(files(node).record, 'utf8').includes(`"${field}"`),
    images: (node: string) => [
      ...filesIn(join(lab.node(node).disk_dir!, name)),
      ...filesIn(join(lab.dir, 'shared', name)),
    ],
    hasLimit: (node: string, iops: number) =>
      waitUntil(
        async () => (await ask(node, 'query-block')).includes(`"iops":${iops},`),
        `a limit of ${iops} IOPS on ${node}`,
      ),
    async writesOn(node: string): Promise<void> {
      await waitUntil(() => existsSync(files(node).console_log), `the guest on ${node}`);
      const before = said(node, 'A').length;
      await waitUntil(() => said(node, 'A').length > before + 3, `records on ${node}`);
    },
  };
}

test('a running guest gets mirrored disks, and fails over to their replicas with all its records', async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const leader = await leaderOf(lab);
  const [home = '', other = ''] = othersThan(lab, leader);
  const { said, isMoving, images, writesOn } = observe(lab);
  const run = (line: string) => cliOk(lab, leader, ['instance', ...line.split(' '), name]);
  const isInSync = async () => (await run('list --no-headers -o mirror')).trim() === 'in sync';
  const diskOn = (node: string, index: number) =>
    images(node).find((path) => statSync(path).size === [record_disk_mib, disk_mib][index] << 20)!;
  const disks = `--disk 0:size=${record_disk_mib}m --disk 1:size=${disk_mib}m`;
  await run(`add -t file ${disks} --no-install -B memory=64m -H disk_discard=unmap -n ${home}`);
  const data = randomBytes(disk_mib << 20);
  writeFileSync(diskOn(home, 0), recordGuest(), { flag: 'r+' });
  writeFileSync(diskOn(home, 1), data);
  await run('startup');
  await writesOn(home);

  const op = {
    OP_ID: 'OP_INSTANCE_SET_PARAMS',
    instance_name: name,
    disk_template: 'mirror',
    remote_node: other,
  };
  async function convert(strike: (job: number) => Promise<unknown>): Promise<string> {
    const [job = 0] = await submit(lab, leader, [{ ops: [op] }]);
    await waitUntil(() => isMoving(home), 'the copy', undefined, 2);
    await strike(job);
    const { status, ops } = await waitForJob(lab, leader, job);
    return `${status} ${JSON.stringify(ops[0])}`;
  }
  // The agent is stopped meanwhile, so that the copy cannot end before the job is cancelled.
  const { pid } = await lab.node(home).call('status', {});
  const cancel = async (job: number) => {
    process.kill(pid, 'SIGSTOP');
    await lab
      .node(leader)
      .call('job.cancel', { job })
      .finally(() => process.kill(pid, 'SIGCONT'));
  };
  assert.doesNotMatch(await convert(cancel), /^success/);
  await waitUntil(() => images(home).length === 2 && images(other).length === 0, 'the unused replicas to go');
  await writesOn(home);
  assert.match(await convert(() => killAgent(lab, home)), /^success/);
  await waitUntil(isInSync, 'the first sync');
  await writesOn(home);
  assert.equal(images(home).length, 2, 'the old disks are gone');
  const replicated = said(home, 'A').at(-1)!;
  assert.deepEqual(missingRecords(readFileSync(diskOn(other, 0)), replicated), []);
  assert.ok(readFileSync(diskOn(other, 1)).equals(data));

  await run('migrate -f');
  await writesOn(other);
  await waitUntil(isInSync, 'the replicas after the migration');
  assert.deepEqual([said(other, 'F'), said(other, 'E')], [[], []], 'it did not boot, and no write failed');
  await killHost(lab.node(other));
  const acknowledged = said(other, 'A').at(-1)!;
  await labPowerOff(lab, other);
  await waitUntil(async () => (await runsOnce(lab, leader, name)).node === home, 'the failover');
  await writesOn(home);
  assert.ok(said(home, 'F').at(-1)! >= acknowledged, `it acknowledged record ${acknowledged}`);
  assert.deepEqual(missingRecords(readFileSync(diskOn(home, 0)), acknowledged), []);
});

test('a running guest is converted, migrates and fails over with all its records and limits', async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const [home = '', other = ''] = othersThan(lab, await leaderOf(lab));
  const { said, ask, isMoving, images, hasLimit, writesOn } = observe(lab);
  const run = (...argv: string[]) => cliOk(lab, other, ['instance', ...argv, name]);
  await cliOk(lab, other, [
    'cluster',
    'modify',
    '-D',
    'sharedfile:total-iops=700',
    '-D',
    'file:total-iops=600',
  ]);
  const disk = ['-t', 'file', '--disk', `0:size=${disk_mib}m,read-bandwidth=90000`, '--no-install'];
  await run('add', ...disk, '-B', 'memory=64m', '-H', 'migration_bandwidth=0', '-n', home);
  // The data makes a copy last long enough to be interrupted.
  const data = randomBytes((disk_mib - record_disk_mib) << 20);
  writeFileSync(
    images(home)[0]!,
    Buffer.concat([recordGuest(), Buffer.alloc((record_disk_mib << 20) - 512), data]),
  );
  await run('startup');
  await writesOn(home);
  await hasLimit(home, 600);

  async function begin(via: string, node: string, disk_template: string): Promise<number> {
    const op = { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: name, disk_template };
    const [job = 0] = await submit(lab, via, [{ ops: [op] }]);
    await waitUntil(() => isMoving(node), 'the copy', undefined, 2);
    return job;
  }
  async function convert(disk_template: string, strike: () => Promise<unknown>): Promise<void> {
    const job = await begin(other, home, disk_template);
    await strike();
    const ended = await waitForJob(lab, other, job);
    assert.equal(ended.status, 'success', JSON.stringify(ended.ops[0]));
    assert.equal((await rowOf(lab, other, 'instance', name)).disk_template, disk_template);
    await writesOn(home);
    await hasLimit(home, disk_template === 'file' ? 600 : 700);
    const acknowledged = said(home, 'A').at(-1)!;
    assert.equal(images(home).length, 1, 'the old disk is gone');
    const image = readFileSync(images(home)[0]!);
    assert.deepEqual(missingRecords(image, acknowledged), []);
    assert.ok(image.subarray(record_disk_mib << 20).equals(data));
    assert.deepEqual([said(home, 'F'), said(home, 'E')], [[0], []], 'it booted once, and no write failed');
  }
  const killLeader = async () => killAgent(lab, await leaderOf(lab));
  await convert('sharedfile', killLeader);
  await convert('file', () => killAgent(lab, home));
  await convert('sharedfile', async () => {
    await waitUntil(
      async () => !isMoving(home) || (await ask(home, 'query-block')).includes('quorum'),
      'the join',
      undefined,
      2,
    );
    await killAgent(lab, home);
  });

  await run('modify', '--disk', '0:total-iops=500');
  await hasLimit(home, 500);
  assert.match(await run('info'), /Parameters: +read-bandwidth=90000, total-iops=500/);
  await run('migrate', '-f', '-n', other);
  await writesOn(other);
  await hasLimit(other, 500);
  assert.deepEqual([said(other, 'F'), said(other, 'E')], [[], []], 'it did not boot, and no write failed');
  const verified = await cli(lab, other, ['cluster', 'verify']);
  assert.equal(verified.code, 0, verified.stdout + verified.stderr);

  // The host dies during a copy, so the guest restarts elsewhere on its old disk.
  await begin(home, other, 'file');
  await killHost(lab.node(other));
  const acknowledged = said(other, 'A').at(-1)!;
  await labPowerOff(lab, other);
  const last = await waitUntil(async () => {
    const { node } = await runsOnce(lab, home, name);
    return node !== other && node;
  }, 'the failover');
  await writesOn(last);
  await hasLimit(last, 500);
  assert.ok(said(last, 'F').at(-1)! >= acknowledged, `it acknowledged record ${acknowledged}`);
});

for (const template of ['file', 'mirror'])
  test(`${template} disks move between pools under a guest that loses no record`, async (t) => {
    const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
    const leader = await leaderOf(lab);
    const [home = '', other = ''] = othersThan(lab, leader);
    const holders = template === 'mirror' ? [home, other] : [home];
    const { said, ask, isMoving, hasLimit, writesOn } = observe(lab);
    const skein = (line: string) => cliOk(lab, leader, line.split(' '));
    const run = (line: string) => skein(`instance ${line} ${name}`);
    const isProtected = async () =>
      template === 'file' || (await run('list --no-headers -o mirror')).trim() === 'in sync';
    const imagesIn = (pool: string, node: string) => filesIn(join(poolsDir(lab.node(node).dir), pool, name));
    const diskIn = (pool: string, node: string, index: number) =>
      imagesIn(pool, node).find((path) => (statSync(path).size === record_disk_mib << 20) === (index === 0))!;
    const serials = async () => (await run('list --no-headers -o disk.uuids')).match(/\w{8}(-\w{4}){3}/g);
    for (const pool of ['fast', 'bulk'])
      await skein(`storage pool add ${pool} --dir ${lab.dir}/pools/${pool}`);
    const disks = `--disk 0:size=${record_disk_mib}m,pool=fast,total-iops=600 --disk 1:size=64m,pool=fast,name=data`;
    await run(
      `add -t ${template} ${disks} --no-install -B memory=64m -H disk_discard=unmap -n ${holders.join(':')}`,
    );
    const on = (node: string, script: string) =>
      runTool(['nsenter', '--mount', `--target=${agentPid(lab, node)}`, 'sh', '-c', script]);
    // A lab's later mounts would not reach the guest's sandbox.
    for (const dir of holders.map((full) => `${lab.dir}/pools/small-${full}`))
      for (const node of holders)
        await on(node, `mkdir ${dir} && mount -t tmpfs -o size=256m,mode=0700 none ${dir}`);
    const data = randomBytes(16 << 20);
    for (const node of holders) {
      writeFileSync(diskIn('fast', node, 0), recordGuest(), { flag: 'r+' });
      writeFileSync(diskIn('fast', node, 1), data, { flag: 'r+' });
    }
    await run('startup');
    await writesOn(home);
    await waitUntil(isProtected, 'the first sync');
    const first_serials = await serials();

    // A node finishes a slow rollback only after the job has ended.
    const copiesAreRemoved = (node: string) =>
      waitUntil(() => imagesIn('bulk', node).length === 0, `the unused copies on ${node} to be removed`);

    async function isIn(...pools: readonly [string, string]): Promise<void> {
      assert.ok(await isProtected());
      await writesOn(home);
      await hasLimit(home, 600);
      const acknowledged = said(home, 'A').at(-1)!;
      for (const node of holders) {
        assert.equal(imagesIn('fast', node).length + imagesIn('bulk', node).length, 2);
        assert.deepEqual(missingRecords(readFileSync(diskIn(pools[0], node, 0)), acknowledged), []);
        const path = diskIn(pools[1], node, 1);
        assert.ok(readFileSync(path).subarray(0, data.length).equals(data));
        assert.ok(statSync(path).blocks * 512 < 1.5 * data.length, `${path} is sparse`);
      }
      assert.deepEqual([said(home, 'F'), said(home, 'E')], [[0], []], 'it booted once, and no write failed');
      assert.deepEqual(await serials(), first_serials);
    }
    async function move(pool: string, rate_limit: number, strike: (job: number) => Promise<unknown>) {
      const op = { OP_ID: 'OP_INSTANCE_MOVE_DISK', instance_name: name, disks: [0, 1], pool, rate_limit };
      const [job = 0] = await submit(lab, leader, [{ ops: [op] }]);
      const isCopying = async () => isMoving(home) && (await ask(home, 'query-jobs')).includes('move-');
      await waitUntil(isCopying, 'the copy').catch(async () => assert.fail(await skein(`job info ${job}`)));
      await strike(job);
      const { status, ops } = await waitForJob(lab, leader, job);
      return `${status} ${JSON.stringify(ops[0])}`;
    }

    await skein(`disk move ${name} 0,data --pool bulk --dry-run`);
    assert.doesNotMatch(
      await move('bulk', 1, async (job) => {
        const { stdout, stderr } = await cli(lab, leader, ['cluster', 'verify']);
        assert.doesNotMatch(stdout + stderr, /orphaned/);
        await lab.node(leader).call('job.cancel', { job });
      }),
      /^success/,
    );
    // The new pool fills up during the copy, on each node in turn.
    for (const full of holders) {
      const [pool, dir] = [`small-${full}`, `${lab.dir}/pools/small-${full}`];
      await skein(`storage pool add ${pool} --dir ${dir} --nodes ${holders.join(',')}`);
      assert.match(
        await move(pool, 1, () => on(full, `! cat /dev/zero > ${dir}/filler`)),
        /^error .*cannot copy disk.*no space left/i,
      );
      await on(full, `rm ${dir}/filler`);
      await skein(`storage pool remove ${pool}`);
    }
    for (const node of holders) await copiesAreRemoved(node);
    await isIn('fast', 'fast');
    const killAgents = async () => {
      await killAgent(lab, home);
      if (template === 'file') return;
      await waitUntil(
        () => isMoving(home, 'unmirrored') || !isMoving(home),
        'the new mirror jobs',
        undefined,
        1,
      );
      await killAgent(lab, home);
    };
    assert.match(await move('bulk', 8, killAgents), /^success/);
    await isIn('bulk', 'bulk');
    if (template === 'mirror') await run('verify-disks');
    await skein(`backup target add vault ${lab.dir}/vault --node ${home}`);
    await skein(`backup create ${name}`);
    await skein(`disk move ${name} 0 --pool fast`);
    await skein(`backup create ${name}`);
    await isIn('fast', 'bulk');
    await run('modify --disk add:size=8m,pool=bulk');
    await skein(`instance grow-disk ${name} 1 4m`);
    await run(`migrate -f -n ${other}`);
    await writesOn(other);
    await waitUntil(isProtected, 'the replicas after the migration');
    await skein(`disk move ${name} 0 --pool bulk`);
    await writesOn(other);
    assert.deepEqual([said(other, 'F'), said(other, 'E')], [[], []], 'it did not boot, and no write failed');
    await run('shutdown --timeout 0');
    await waitUntil(isProtected, 'the replicas of the stopped instance');
    const written = said(other, 'A').at(-1)!;
    await skein(`disk move ${name} 0,1,2 --pool fast --rate-limit 64m`);
    for (const node of template === 'file' ? [other] : holders)
      assert.deepEqual(missingRecords(readFileSync(diskIn('fast', node, 0)), written), []);
    await skein('cluster verify');
    await run('modify --disk 1:detach');
    await skein('disk move data --pool bulk');
    const [detached = ''] = filesIn(join(poolsDir(lab.node(other).dir), 'bulk', 'detached'));
    assert.ok(readFileSync(detached).subarray(0, data.length).equals(data));
    await run('modify --disk 1:attach,name=data');
    if (template === 'file') return;
    await waitUntil(isProtected, 'the replica of the attached disk');
    await skein(`disk move ${name} data --pool fast`);

    // The secondary node dies during a copy, which must not keep the guest waiting.
    await run('failover -f');
    await run('startup');
    await writesOn(home);
    await waitUntil(isProtected, 'the replicas after the start');
    const ended = await move('bulk', 1, async () => {
      await killHost(lab.node(other));
      await writesOn(home);
      await labPowerOff(lab, other);
    });
    assert.match(ended, /^error .*to the secondary node/);
    await copiesAreRemoved(home);
    await writesOn(home);
    assert.deepEqual(said(home, 'E'), []);
    await labPowerOn(lab, other);
    await waitUntil(isProtected, 'the replicas after the reboot');
    await run('verify-disks');
    await writesOn(home);
  });
