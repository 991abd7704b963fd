import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { availableParallelism, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test from 'node:test';
import { allowedCpus, countSockets, numaMemory, readCpuTopology } from './cpu-topology.ts';

test('cores and NUMA nodes as the kernel tells of them, without what is off or kept from us', async (t) => {
  const sys = await mkdtemp(join(tmpdir(), 'sys-'));
  t.after(() => rm(sys, { recursive: true }));
  const files: Record<string, string> = {
    'cpu/online': '0-5,7',
    'node/node0/cpulist': '0-1,4-5',
    'node/node1/cpulist': '2-3,6-7',
    'node/possible': '0-1',
    'node/node1/meminfo': `Node 1 MemTotal:       8388608 kB
Node 1 MemFree:        1048576 kB
Node 1 FilePages:      2097152 kB
Node 1 Shmem:          1048576 kB
Node 1 SReclaimable:     10240 kB
`,
  };
  // CPU 6 is offline, so CPU 2 has no sibling.
  const siblings = ['0,4', '1,5', '2', '3,7', '0,4', '1,5', '', '3,7'];
  for (const [cpu, list] of siblings.entries()) files[`cpu/cpu${cpu}/topology/thread_siblings_list`] = list;
  for (const cpu of [0, 1, 2]) files[`cpu/cpu${cpu}/topology/physical_package_id`] = String(cpu >> 1);
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(sys, name)), { recursive: true });
    await writeFile(join(sys, name), `${text}\n`);
  }
  const { online, cores } = readCpuTopology(sys, [0, 1, 2, 3, 5, 6, 7]);
  assert.deepEqual(online, [0, 1, 2, 3, 4, 5, 7]);
  assert.deepEqual([countSockets(online, sys), countSockets([7], sys)], [2, 1]);
  assert.deepEqual(cores, [
    { cpus: [0], numa: 0 },
    { cpus: [1, 5], numa: 0 },
    { cpus: [2], numa: 1 },
    { cpus: [3, 7], numa: 1 },
  ]);
  assert.deepEqual(numaMemory(1, sys), { total: 8192, free: 1024 + 1024 + 10 });
});

test('this host can be read', () => {
  const { online, cores } = readCpuTopology();
  const cpus = cores.flatMap((core) => core.cpus);
  assert.ok(cpus.length >= availableParallelism() && cpus.every((cpu) => online.includes(cpu)));
  assert.throws(() => allowedCpus('Cpus_allowed_list:\tnone\n'), /expected a list of CPUs, found "none"/);
});
