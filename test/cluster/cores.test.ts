/**
 * Tests guests with exclusive CPU cores. Such a guest runs on whole cores that no other guest of its host
 * uses, and other guests are moved off those cores. All hosts of the lab share the same physical cores, and
 * each assigns them independently.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { parseCpuList, showCpuList } from '../../src/config/hypervisors/cpu-mask.ts';
import { readCpuTopology } from '../../src/drivers/process/cpu-topology.ts';
import { cli, cliOk, type Lab, leaderOf, othersThan, suiteLab, waitUntil } from './support.ts';
import { addGuest, guestProcesses, runsOnce } from './support-guest.ts';

const { cores } = readCpuTopology();
const everywhere = showCpuList(cores.flatMap(({ cpus }) => cpus).sort((a, b) => a - b));
const without = (cpus: string): string =>
  showCpuList(parseCpuList(everywhere)!.filter((cpu) => !parseCpuList(cpus)!.includes(cpu)));

/**
 * Returns the CPUs on which the threads of an instance's QEMU may run. While they are being pinned, there may
 * be several different lists.
 */
function cpusOfGuest(lab: Lab, instance: string): string {
  const [process] = guestProcesses(lab, instance);
  if (process === undefined) return 'nowhere';
  const lists = readdirSync(`/proc/${process.pid}/task`).map((thread) => {
    const status = readFileSync(`/proc/${process.pid}/task/${thread}/status`, 'latin1');
    return /^Cpus_allowed_list:\s*(\S+)$/m.exec(status)?.[1] ?? '';
  });
  return [...new Set(lists)].join(' and ');
}

const isBound = (lab: Lab, instance: string, cpus: string): Promise<unknown> =>
  waitUntil(() => cpusOfGuest(lab, instance) === cpus, `${instance} to run on CPUs ${cpus}`);

describe('cores of their own', { timeout: 480_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });
  const one_core = cores.length < 2 && 'this machine has one core: there is none to give away';

  test('an exclusive guest has its core alone, as long as it runs', { skip: one_core }, async () => {
    const lab = started();
    const leader = await leaderOf(lab);
    const [home = ''] = othersThan(lab, leader);
    await addGuest(lab, leader, 'web1', home, { template: 'diskless' });
    await runsOnce(lab, leader, 'web1');
    await isBound(lab, 'web1', everywhere);

    await addGuest(lab, leader, 'db1', home, { template: 'diskless', start: false });
    await cliOk(lab, leader, ['tag', 'add', 'instance', 'db1', 'skein:cpu:exclusive']);
    await cliOk(lab, leader, ['instance', 'startup', 'db1']);
    await runsOnce(lab, leader, 'db1');
    const own = cpusOfGuest(lab, 'db1');
    const core = cores.find(({ cpus }) => showCpuList(cpus) === own);
    assert.ok(core, `db1 runs on CPUs ${own}: expected one whole core`);
    await isBound(lab, 'web1', without(own));

    await cliOk(lab, leader, ['instance', 'shutdown', '--timeout', '0', 'web1']);
    await cliOk(lab, leader, ['instance', 'modify', '-H', `cpu_mask=${own}`, 'web1']);
    const refused = await cli(lab, leader, ['instance', 'startup', 'web1']);
    assert.notEqual(refused.code, 0);
    assert.match(refused.stderr, /is available for web1 \(exclusive CPUs: db1 has/);

    await cliOk(lab, leader, ['instance', 'shutdown', '--timeout', '0', 'db1']);
    await cliOk(lab, leader, ['instance', 'startup', 'web1']);
    await runsOnce(lab, leader, 'web1');
    await isBound(lab, 'web1', own);
  });
});
