/**
 * Runs inside an emulated host with CPUs 0-1 on NUMA node 0 and CPUs 2-3 on node 1, and plays the agent with
 * its real keeper client and KVM driver. A second keeper stands for the target of a migration. Argument: the
 * keeper's bundle.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { bootSector } from '../../../src/drivers/hypervisor/kvm/host/boot-sector.ts';
import { createKvmDriver, type KvmDriver } from '../../../src/drivers/hypervisor/kvm/kvm-driver.ts';
import type { GuestInfo, GuestSpec } from '../../../src/drivers/hypervisor/types.ts';
import { runCommand } from '../../../src/drivers/process/run-command.ts';
import { guestSpec } from '../../../src/drivers/testing/guest-spec.ts';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';
import { bootTimeMs } from '../../../src/keeper/boot-clock.ts';
import type { KeeperClient } from '../../../src/keeper/keeper-client.ts';
import { isDead, KeeperHarness } from '../../../src/keeper/testing/keeper-harness.ts';
import { becomesBound, bindingOf, cgroupOf, check, guestMemory, patience_ms, read } from './numa-facts.ts';

const run = (...argv: string[]) => runCommand(argv, { timeout_ms: patience_ms });

class Host {
  readonly harness: KeeperHarness;
  readonly client: KeeperClient;
  driver: KvmDriver;

  constructor(harness: KeeperHarness, client: KeeperClient) {
    this.harness = harness;
    this.client = client;
    this.driver = this.restartAgent();
    client.setLease(bootTimeMs() + 600_000, 10_000, true);
  }

  static async start(): Promise<Host> {
    const harness = await KeeperHarness.start({ SKEIN_WATCHDOG: 'none' }, undefined, process.argv[2]);
    return new Host(harness, (await harness.agent(patience_ms)).client);
  }

  restartAgent(accel: 'kvm' | 'tcg' = 'tcg'): KvmDriver {
    this.driver = createKvmDriver({
      run_dir: this.harness.dir,
      keeper: this.client,
      network: new Map(),
      accel,
      start_timeout_ms: patience_ms,
      onWarning: console.log,
    });
    return this.driver;
  }

  async info(name: string): Promise<GuestInfo> {
    const found = (await this.driver.list()).find((guest) => guest.name === name);
    assert.ok(found, `${name} is not running`);
    return found;
  }

  /**
   * Starts a guest. It stays paused unless it has a disk, because each running guest slows down the others.
   * @returns The PID of its QEMU.
   */
  async start(name: string, given: Partial<GuestSpec> = {}): Promise<number> {
    const guest = guestSpec({ name, uuid: randomUUID(), memory_mib: 64, ...given });
    await this.driver.start(guest, { paused: guest.disks.length === 0 });
    return (await this.info(name)).pid;
  }

  async ticks(name: string): Promise<void> {
    const output = () => read(join(this.harness.dir, name, 'console.log'));
    const before = output().length;
    await waitFor(`${name} to write to its console`, patience_ms, () =>
      output().slice(before).includes('..'),
    );
  }
}

function bootDisk(name: string): GuestSpec['disks'] {
  const path = `/run/${name}.img`;
  writeFileSync(path, Buffer.concat([bootSector('BOOTED\r\n', 'tick')], 1 << 20));
  return [{ path, mode: 'rw', uuid: randomUUID() }];
}

const exclusive = { exclusive: 'cpu', exclusive_memory: true } as const;
const huge = { exclusive: 'cpu', hvparams: { mem_path: '/run/huge', sandbox: true } } as const;
const huge_pages = '/sys/devices/system/node/node0/hugepages/hugepages-2048kB';

// Enable the cpuset controller, as systemd does for a unit with Delegate=yes.
writeFileSync('/sys/fs/cgroup/cgroup.subtree_control', '+cpuset');
writeFileSync(`${huge_pages}/nr_hugepages`, '48');
mkdirSync('/run/huge');
await run('mount', '-t', 'hugetlbfs', 'none', '/run/huge');
const [source, target] = await Promise.all([Host.start(), Host.start()]);
const web = await source.start('web');
let db = 0;

await check('report', async () => {
  const { numa = [], hugetlbfs } = await source.driver.resources();
  assert.deepEqual(hugetlbfs, ['/run/huge']);
  const shown = numa.map(({ id, cpus, free_huge_mib }) => `${id}: ${cpus} CPUs, ${free_huge_mib} MiB huge`);
  assert.deepEqual(shown, ['0: 2 CPUs, 96 MiB huge', '1: 2 CPUs, 0 MiB huge']);
  for (const { total_mib, free_mib } of numa)
    assert.ok(0 < free_mib && free_mib < total_mib && total_mib <= 1024);
});

await check('cores and memory', async () => {
  assert.deepEqual(bindingOf(web), { cpus: '0-3', mems: '0-1' });
  db = await source.start('db', { ...exclusive, vcpus: 2, disks: bootDisk('db') });
  assert.deepEqual(bindingOf(db), { cpus: '2-3', mems: '1' });
  assert.deepEqual(guestMemory(db), { N1: 64, page_kib: 4 });
  assert.deepEqual(bindingOf(web), { cpus: '0-1', mems: '0-1' });
  await assert.rejects(run('taskset', '-c', '-p', '3', `${web}`), /Invalid argument/);
  await source.ticks('db');
});

await check('agent restart', async () => {
  source.restartAgent();
  assert.deepEqual((await source.info('db')).assignment, { cpus: '2-3', numa_nodes: [1], memory: 'normal' });
  assert.equal((await source.info('web')).assignment, undefined);
});

await check('refusals', async () => {
  await assert.rejects(
    source.start('wide', { ...exclusive, vcpus: 2 }),
    /wide needs 2 virtual CPUs and 64 MiB of memory on one NUMA node, but .*\(exclusive CPUs: db has 2-3\)/,
  );
  await assert.rejects(
    source.start('large', { ...exclusive, memory_mib: 900 }),
    /900 MiB of memory on one NUMA node/,
  );
  await assert.rejects(
    source.start('pages', { ...huge, memory_mib: 128 }),
    /128 MiB of huge pages on one NUMA node, but NUMA node 0 has 2 CPUs and 96 MiB free/,
  );
  assert.equal((await source.driver.list()).length, 2);
});

await check('huge pages', async () => {
  const pid = await source.start('huge', huge);
  assert.deepEqual(bindingOf(pid), { cpus: '1', mems: '0' });
  assert.deepEqual(guestMemory(pid), { N0: 64, page_kib: 2048 });
  assert.equal(read(`${huge_pages}/free_hugepages`), '16');
  assert.deepEqual([bindingOf(web).cpus, bindingOf(db).cpus], ['0', '2-3']);
  await source.driver.stop('huge', 0);
});

await check('migration', async () => {
  await target.start('other', { ...exclusive, vcpus: 2 });
  await target.driver.migration.receive(
    { ...(await source.driver.describe('db')), epoch: 2 },
    false,
    '127.0.0.1',
    0,
  );
  const limits = { bandwidth_mib_s: 0, downtime_ms: 300, live: true, capabilities: [] };
  const endpoint = await target.driver.migration.endpoint('db');
  await source.driver.migration.send(
    'db',
    endpoint,
    limits,
    () => undefined,
    AbortSignal.timeout(patience_ms),
  );
  await target.driver.migration.arrive('db', patience_ms, new Map());
  await target.driver.resume('db');
  await target.ticks('db');
  const { pid } = await target.info('db');
  assert.deepEqual(bindingOf(pid), { cpus: '0-1', mems: '0' });
  assert.deepEqual(guestMemory(pid), { N0: 64, page_kib: 4 });
});
await target.harness.close();

await check('cores return', async () => {
  await source.driver.stop('db', 0);
  await becomesBound(web, { cpus: '0-3', mems: '0-1' }, () => source.driver.list());
});

await check('fencing', async () => {
  source.restartAgent('kvm');
  const pid = await source.start('fw', { ...exclusive, exclusive: 'numa' });
  const cgroup = cgroupOf(pid);
  assert.ok(['0-1 0', '2-3 1'].includes(Object.values(bindingOf(pid)).join(' ')));
  // On older kernels, KVM's worker thread appears as a second process in the cgroup, and must be moved out
  // before the freeze.
  const has_kernel_thread = read(`${cgroup}/cgroup.procs`).includes('\n');
  await source.client.hold('guest/fw');
  source.client.setLease(bootTimeMs() + 100, 10_000, true);
  await waitFor('the keeper to freeze fw', patience_ms, () =>
    /^frozen 1$/m.test(read(`${cgroup}/cgroup.events`)),
  );
  if (has_kernel_thread) assert.notEqual(read(`${dirname(cgroup)}/kernel-threads/cgroup.procs`), '');
  console.log(`fw had ${has_kernel_thread ? 'a' : 'no'} kernel thread`);
  await waitFor('the keeper to freeze web', patience_ms, () =>
    /^frozen 1$/m.test(read(`${cgroupOf(web)}/cgroup.events`)),
  );
  // The keeper kills a running guest only if it is too late to freeze it.
  source.client.setLease(bootTimeMs() + 600_000, 10_000, true);
  // The keeper refuses this until it has seen the freeze too.
  await waitFor('the keeper to thaw web', patience_ms, () =>
    source.client.letGo('guest/web').catch(() => false),
  );
  source.client.setLease(bootTimeMs() - 10_000, 10_000, true);
  await waitFor('the keeper to kill web', patience_ms, () => isDead(web));
  assert.equal(isDead(pid), false);
  await source.client.kill('guest/fw', patience_ms);
  assert.equal(isDead(pid), true);
});
if (process.exitCode) console.log(source.harness.log, target.harness.log);
await source.harness.close();
process.exit();
