/**
 * Exclusive cores in a lab, whose hosts have no cpusets: a guest gets an assignment from each host that it
 * moves to.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { showCpuList } from '../../src/config/hypervisors/cpu-mask.ts';
import { allowedCpus, readCpuTopology } from '../../src/drivers/process/cpu-topology.ts';
import { cliOk, leaderOf, othersThan, suiteLab, waitUntil } from '../cluster/support.ts';
import { addGuest, guestProcesses, runsOnce } from '../cluster/support-guest.ts';

const { cores } = readCpuTopology();

describe('exclusive cores and moves', {
  skip: cores.length < 2 && 'needs two cores',
  timeout: 480_000,
}, () => {
  const started = suiteLab({ hypervisor: 'kvm' });

  test('a tag of the group takes effect at a migration, and again at a failover', async () => {
    const lab = started();
    const leader = await leaderOf(lab);
    const [first = '', second = ''] = othersThan(lab, leader);
    const skein = (words: string) => cliOk(lab, leader, words.split(' '));
    const cpusOfGuest = () =>
      showCpuList(allowedCpus(readFileSync(`/proc/${guestProcesses(lab, 'db1')[0]?.pid}/status`, 'latin1')));
    async function hasOneCore(): Promise<void> {
      await runsOnce(lab, leader, 'db1');
      const own = cpusOfGuest();
      assert.ok(
        cores.some(({ cpus }) => showCpuList(cpus) === own),
        `db1 runs on CPUs ${own}`,
      );
      const shown = new RegExp(`Exclusive CPUs:? +${own}\\n +NUMA node:? +\\d+\\n`);
      await waitUntil(
        async () => shown.test(await skein('instance info db1')),
        'instance info to show the core',
      );
    }

    await addGuest(lab, leader, 'db1', first, { template: 'diskless' });
    await runsOnce(lab, leader, 'db1');
    await skein('tag add group default skein:cpu:exclusive skein:memory:exclusive');
    assert.doesNotMatch(await skein('instance info db1'), /Exclusive CPUs|NUMA node/);
    await skein(`instance migrate -f -n ${second} db1`);
    await hasOneCore();
    await skein(`instance failover -f --shutdown-timeout 0 -n ${first} db1`);
    await hasOneCore();
  });
});
