/** Tests CPU pinning with real QEMU processes, by reading the affinity of their threads from the kernel. */
import assert from 'node:assert/strict';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { showCpuList } from '../../../../config/hypervisors/cpu-mask.ts';
import { readCpuTopology } from '../../../process/cpu-topology.ts';
import { findProgram } from '../../../process/program-path.ts';
import { createLocalProcessKeeper } from '../../../process/testing/local-process-keeper.ts';
import { guestSpec } from '../../../testing/guest-spec.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import type { GuestSpec } from '../../types.ts';
import { createKvmDriver, type KvmDriver } from '../kvm-driver.ts';

const { cores } = readCpuTopology();
const skip =
  (await findProgram('qemu-system-x86_64')) === null || cores.length < 2
    ? 'needs qemu-system-x86_64 and two cores'
    : false;
const cpus = cores.flatMap((core) => core.cpus).sort((a, b) => a - b);
const all = showCpuList(cpus);

interface Rig {
  readonly driver: KvmDriver;
  readonly warnings: string[];
  /** Returns a new driver, as after a restart of the agent. The guests keep running. */
  restart(): KvmDriver;
}

async function setUp(t: TestContext): Promise<Rig> {
  const dir = await mkdtemp(join(tmpdir(), 'cpu-'));
  const keeper = createLocalProcessKeeper();
  t.after(async () => {
    await keeper.close();
    await rm(dir, { recursive: true });
  });
  const warnings: string[] = [];
  const restart = () =>
    createKvmDriver({
      run_dir: join(dir, 'run'),
      keeper,
      network: new Map(),
      accel: 'tcg',
      onWarning: (text) => warnings.push(text),
    });
  return { driver: restart(), warnings, restart };
}

const guest = (name: string, given: Partial<GuestSpec> = {}): GuestSpec =>
  guestSpec({
    name,
    uuid: `6f1d3ad4-9b0e-4a6e-8a53-${Buffer.from(name).toString('hex').padEnd(12, '0')}`,
    ...given,
  });

/**
 * Returns the CPUs on which a guest's threads may run. Each vCPU thread is listed by name, and the distinct
 * lists of all other threads are under `rest`.
 */
async function bound(driver: KvmDriver, name: string): Promise<Record<string, string>> {
  const pid = (await driver.list()).find((one) => one.name === name)?.pid;
  const found: Record<string, string> = {};
  for (const thread of await readdir(`/proc/${pid}/task`)) {
    const status = await readFile(`/proc/${pid}/task/${thread}/status`, 'latin1').catch(() => '');
    const [, vcpu = 'rest'] = /^Name:\s+(CPU \d+)/.exec(status) ?? [];
    const list = /^Cpus_allowed_list:\s+(\S+)/m.exec(status)?.[1];
    if (list !== undefined) found[vcpu] = [...new Set([found[vcpu] ?? list, list])].join(' and ');
  }
  return found;
}

test('cpu_mask binds the whole guest, or each virtual CPU', { skip }, async (t) => {
  const { driver } = await setUp(t);
  const [first, last] = [`${cpus[0]}`, `${cpus.at(-1)}`];
  await driver.start(guest('a', { hvparams: { cpu_mask: last } }), { paused: false });
  assert.deepEqual(await bound(driver, 'a'), { rest: last, 'CPU 0': last });
  const mask = { cpu_mask: `${last}:${first}:all` };
  await driver.start(guest('b', { vcpus: 3, hvparams: mask }), { paused: false });
  assert.deepEqual(await bound(driver, 'b'), { rest: all, 'CPU 0': last, 'CPU 1': first, 'CPU 2': all });

  const wrong = (vcpus: number, cpu_mask: string) =>
    driver.start(guest('c', { vcpus, hvparams: { cpu_mask } }), { paused: false });
  await assert.rejects(
    wrong(1, `${first},4097`),
    /cannot start c: .*cpu_mask=.* has no CPU 4097; its CPUs are/,
  );
  assert.throws(() => driver.validate({ cpu_mask: '4097' }), /has no CPU 4097/);
  await assert.rejects(wrong(3, '0:1'), /cpu_mask="0:1" has 2 entries: expected .*the instance has 3/);
  assert.equal((await driver.list()).length, 2);
});

test('an exclusive guest has its cores alone, also after the agent was restarted, and until it ends', {
  skip,
}, async (t) => {
  const rig = await setUp(t);
  const own = showCpuList(cores.reduce((a, b) => (b.cpus[0]! > a.cpus[0]! ? b : a)).cpus);
  const rest = showCpuList(cpus.filter((cpu) => !own.split(/[,-]/).includes(`${cpu}`)));
  const everywhere = (list: string) => ({ rest: list, 'CPU 0': list });
  await rig.driver.start(guest('old'), { paused: false });
  assert.deepEqual(await bound(rig.driver, 'old'), everywhere(all));

  await rig.driver.start(guest('db', { exclusive: 'cpu' }), { paused: false });
  assert.deepEqual(await bound(rig.driver, 'db'), everywhere(own));
  assert.deepEqual(await bound(rig.driver, 'old'), everywhere(rest));
  const driver = rig.restart();
  await driver.start(guest('new'), { paused: false });
  assert.deepEqual(await bound(driver, 'new'), everywhere(rest));
  assert.deepEqual(await bound(driver, 'db'), everywhere(own));

  await assert.rejects(
    driver.start(guest('mask', { hvparams: { cpu_mask: own } }), { paused: false }),
    /none of the CPUs .* is available for mask \(exclusive CPUs: db has/,
  );
  await assert.rejects(
    driver.start(guest('big', { exclusive: 'cpu', vcpus: cpus.length }), { paused: false }),
    /big needs whole cores for .* \(exclusive CPUs: db has/,
  );
  assert.deepEqual(await bound(driver, 'old'), everywhere(rest));

  await driver.stop('db', 0);
  await waitFor('its cores to be shared again', 10_000, async () => {
    const now = [await bound(driver, 'old'), await bound(driver, 'new')];
    return now.every(({ rest: list, 'CPU 0': vcpu }) => list === all && vcpu === all);
  });
  assert.deepEqual(rig.warnings, []);
});
