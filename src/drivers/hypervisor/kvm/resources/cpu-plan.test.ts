import assert from 'node:assert/strict';
import test from 'node:test';
import * as fc from 'fast-check';
import { parseCpuList, showCpuList } from '../../../../config/hypervisors/cpu-mask.ts';
import type { CpuTopology } from '../../../process/cpu-topology.ts';
import { type CpuGuest, planCpus } from './cpu-plan.ts';

/** Returns a topology numbered as in Linux: the sibling of CPU n is n plus the total number of cores. */
function host(numa_nodes: number, cores_each: number, threads: number): CpuTopology {
  const all = numa_nodes * cores_each;
  const cores = Array.from({ length: all }, (_, core) => ({
    cpus: Array.from({ length: threads }, (_, thread) => core + thread * all),
    numa: Math.floor(core / cores_each),
  }));
  return { online: cores.flatMap(({ cpus }) => cpus).sort((a, b) => a - b), cores };
}

const list = (text: string) => parseCpuList(text) ?? [];

const guest = (
  name: string,
  {
    held = '',
    masks = '0-99',
    ...given
  }: Partial<Omit<CpuGuest, 'held' | 'masks'>> & { held?: string; masks?: string },
): CpuGuest => ({
  vcpus: 2,
  memory_mib: 1000,
  exclusive: null,
  ...given,
  name,
  held: list(held),
  masks: masks.split(':').map((mask) => list(mask).filter((cpu) => cpu < 16)),
});

const roomy = () => ({ total: 8000, free: 8000 });

function planned(
  guests: readonly CpuGuest[],
  memory: Parameters<typeof planCpus>[2] = roomy,
): Record<string, string> {
  return Object.fromEntries(
    [...planCpus(two, guests, memory)].map(([name, cpus]) => [name, showCpuList(cpus)]),
  );
}

// Two NUMA nodes of four cores: 0-3 with siblings 8-11, 4-7 with 12-15.
const two = host(2, 4, 2);
const web = guest('web', {});

test('whole cores with all of their threads, from the end', () => {
  assert.deepEqual(planned([web, guest('db', { exclusive: 'cpu', vcpus: 3 })]), { db: '6-7,14-15' });
  assert.deepEqual(planned([web]), {});
});

test('who has cores keeps them; a new one goes where it fits best', () => {
  const db = guest('db', { exclusive: 'cpu', vcpus: 4, held: '0-1,8-9' });
  const beside = (vcpus: number) => planned([guest('a', { exclusive: 'cpu', vcpus }), db]);
  assert.deepEqual(beside(4), { a: '2-3,10-11', db: '0-1,8-9' });
  assert.equal(beside(6).a, '5-7,13-15');
  // This guest needs more CPUs than one NUMA node has.
  assert.equal(beside(10).a, '3-7,11-15');
});

test('a NUMA node is cleared of guests that only need cores; nobody is moved off a whole one', () => {
  const cpu = guest('a', { exclusive: 'cpu', held: '7,15' });
  const free = (numa: number) => ({ total: 8000, free: numa === 1 ? 7000 : 3000 });
  const fw = guest('fw', { exclusive: 'numa', memory_mib: 5000 });
  assert.deepEqual(planned([web, cpu, fw], free), { fw: '4-7,12-15', a: '3,11' });
  const held = { ...fw, held: list('0-3,8-11') };
  assert.deepEqual(planned([web, cpu, held], free), { fw: '0-3,8-11', a: '7,15' });
});

test('masks are kept: its own, and something of every other one', () => {
  const db = guest('db', { exclusive: 'cpu', masks: '1-3,9-11' });
  assert.deepEqual(planned([web, db]), { db: '3,11' });
  assert.deepEqual(planned([guest('old', { masks: '3:11:0-15' }), db]), { db: '2,10' });
  assert.deepEqual(planned([guest('old', { masks: '2-3' }), db]), { db: '3,11' });
});

test('refused, with who has what', () => {
  const db = guest('db', { exclusive: 'cpu', vcpus: 6, held: '5-7,13-15' });
  assert.throws(
    () => planned([db, guest('old', { masks: '0:1:2:3' }), guest('a', { exclusive: 'cpu', vcpus: 3 })]),
    /a needs whole cores for 3 virtual CPUs \(skein:cpu:exclusive\), but only CPUs 4,12 are available \(exclusive CPUs: db has 5-7,13-15\)/,
  );
  assert.throws(
    () => planned([guest('a', { exclusive: 'numa', memory_mib: 5000 })], () => ({ total: 8000, free: 10 })),
    /a needs whole NUMA nodes for 2 virtual CPUs and 5000 MiB of memory .* CPUs 4-7,12-15 with 10 MiB of free memory/,
  );
  assert.throws(
    () => planned([db, guest('new', { masks: '6-7' })]),
    /none of the CPUs 6-7 is available for new \(exclusive CPUs: db has 5-7,13-15\)/,
  );
  const all = guest('all', { exclusive: 'cpu', vcpus: 16 });
  assert.deepEqual(planned([all]), { all: '0-15' });
  assert.throws(
    () => planned([{ ...all, held: list('0-15') }, web]),
    /none of the CPUs 0-15 is available for web/,
  );
});

test('property: there is room whenever the sums say so; nothing is given twice; planned again, nothing moves', async () => {
  const size = fc.record({
    exclusive: fc.constantFrom('cpu' as const, 'numa' as const, null),
    vcpus: fc.integer({ min: 1, max: 6 }),
    comes: fc.boolean(),
  });
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 3 }),
      fc.integer({ min: 1, max: 4 }),
      fc.integer({ min: 1, max: 2 }),
      fc.array(size, { maxLength: 12 }),
      (numa_nodes, cores_each, threads, asked) => {
        const topology = host(numa_nodes, cores_each, threads);
        const per = cores_each * threads;
        let here: CpuGuest[] = [];
        for (const [at, { exclusive, vcpus, comes }] of asked.entries()) {
          if (!comes) here = here.slice(1);
          const next = [...here, { ...guest(`g${at}`, { exclusive, vcpus }), masks: [topology.online] }];
          const sum = (kind: CpuGuest['exclusive'], of: (vcpus: number) => number) =>
            next.filter((one) => one.exclusive === kind).reduce((all, one) => all + of(one.vcpus), 0);
          const numa = sum('numa', (count) => Math.ceil(count / per));
          const cores = sum('cpu', (count) => Math.ceil(count / threads) * threads);
          if (numa * per + cores + (sum(null, () => 1) > 0 ? 1 : 0) > numa_nodes * per) continue;
          const own = planCpus(topology, next, roomy);
          const given = [...own.values()].flat();
          assert.equal(new Set(given).size, given.length);
          for (const cpus of own.values())
            for (const core of topology.cores)
              assert.ok([0, core.cpus.length].includes(core.cpus.filter((cpu) => cpus.includes(cpu)).length));
          here = next.map((one) => ({ ...one, held: own.get(one.name) ?? [] }));
          assert.deepEqual(planCpus(topology, here, roomy), own);
        }
      },
    ),
  );
});

test('bound memory decides the NUMA node, and such a guest never spans two', () => {
  const free = (numa: number) => ({ total: 8000, free: numa === 0 ? 7000 : 500 });
  const db = guest('db', { exclusive: 'cpu', bound: true });
  assert.deepEqual(planned([db], free), { db: '3,11' });
  assert.throws(
    () => planned([guest('a', { exclusive: 'cpu', vcpus: 6, held: '0-2,8-10' }), { ...db, vcpus: 4 }], free),
    /db needs 4 virtual CPUs and 1000 MiB of memory on one NUMA node, but NUMA node 0 has 2 CPUs and 7000 MiB free, and NUMA node 1 has 8 CPUs and 500 MiB free/,
  );
});

test('a guest with bound memory is not moved to clear a NUMA node', () => {
  const db = guest('db', { exclusive: 'cpu', bound: true, held: '7,15' });
  assert.deepEqual(planned([db, guest('fw', { exclusive: 'numa' })]), { db: '7,15', fw: '0-3,8-11' });
});
