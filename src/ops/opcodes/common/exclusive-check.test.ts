import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { exclusiveOn } from '../../planning/exclusive.ts';
import { numaRows } from '../../planning/numa-view.ts';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';
import { checkExclusive } from './exclusive-check.ts';

const numa = [0, 1].map((id) => ({ id, cpus: 2, total_mib: 4096, free_mib: 2048, free_huge_mib: 0 }));

function begin(t: { after(end: () => unknown): void }) {
  const world = createFakeWorld();
  const { live } = world.ports({});
  const engine = lead(world, 1, { live: (node) => ({ ...live(node)!, numa }) });
  t.after(() => engine.stop());
  const run = async (op: OpInput) => {
    const id = world.submitWith({}, op);
    await settle(world, () => ended(world, id));
    const { status, ops } = world.job(id);
    return status === 'success' ? status : JSON.stringify(ops[0]?.result);
  };
  const create = (beparams: object, tags: readonly string[] = []) =>
    run({
      OP_ID: 'OP_INSTANCE_CREATE',
      instance_name: 'db',
      mode: 'create',
      disk_template: 'diskless',
      disks: [],
      nics: [],
      start: false,
      beparams,
      tags,
    });
  const tag = (kind: string, name: string, what: string) =>
    run({ OP_ID: 'OP_TAGS_SET', kind, name, tags: [`skein:${what}:exclusive`] });
  const modify = (changes: object) =>
    run({ OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'db', ...changes });
  return { world, create, tag, modify };
}

test('ballooning is refused beside exclusive memory, whichever comes first', async (t) => {
  const { create, tag, modify } = begin(t);
  const refused = /instance db: exclusive memory cannot be ballooned.*-B memory=256/;
  assert.match(await create({ minmem: 128, maxmem: 256 }, ['skein:numa:exclusive']), refused);
  assert.equal(await create({ minmem: 128, maxmem: 256 }, ['skein:cpu:exclusive']), 'success');
  assert.match(await tag('instance', 'db', 'memory'), refused);
  assert.equal(await modify({ beparams: { memory: 256 } }), 'success');
  assert.equal(await tag('instance', 'db', 'memory'), 'success');
  assert.match(await modify({ beparams: { minmem: 128 } }), refused);
});

test('the tag of a group is checked against its instances, and then applies to them', async (t) => {
  const { world, create, tag, modify } = begin(t);
  const [group] = world.state.list('groups');
  assert.equal(await create({ vcpus: 3 }), 'success');
  assert.match(
    await tag('nodegroup', group!.name, 'cpu'),
    /db: it needs 3 virtual CPUs, more than any NUMA node of/,
  );
  assert.equal(await modify({ beparams: { vcpus: 2 } }), 'success');
  assert.equal(await tag('nodegroup', group!.name, 'cpu'), 'success');
  assert.deepEqual(exclusiveOn(world.state, { tags: [] }, node_uuid(1)), { exclusive: 'cpu' });
  assert.match(await modify({ beparams: { vcpus: 3 } }), /more than any NUMA node of/);
  const ctx = { state: world.state, ports: world.ports({}) } as unknown as RunContext;
  const db = { ...world.state.list('instances')[0]!, hypervisor: 'kvm' };
  const masked = (cpu_mask: string) => () =>
    checkExclusive(ctx, node_uuid(1), { ...db, hvparams: { cpu_mask } }, db);
  assert.throws(masked('all:1'), /cannot be combined with cpu_mask=all:1/);
  assert.doesNotThrow(masked('all'));
  assert.throws(
    () => checkExclusive(ctx, node_uuid(1), { ...db, hypervisor: 'lxc' }),
    /hypervisor lxc does not support/,
  );
});

test('a combination that an older release allowed does not block other changes', async (t) => {
  const { world, create, modify } = begin(t);
  assert.equal(await create({ minmem: 128, maxmem: 256 }), 'success');
  const { uuid } = world.state.list('instances')[0]!;
  world.apply({ type: 'tags', time: 1, kind: 'instance', uuid, add: ['skein:memory:exclusive'], remove: [] });
  assert.equal(await modify({ beparams: { vcpus: 2 } }), 'success');
});

test('placement gets back the memory that bound guests hold', () => {
  const guest = { name: '', epoch: 1, state: 'running', memory_mib: 1000, vcpus: 1 };
  const guests = [
    { ...guest, uuid: 'bound', assignment: { cpus: '3', numa_nodes: [1], memory: 'normal' } },
    { ...guest, uuid: 'huge', assignment: { cpus: '2', numa_nodes: [1], memory: 'huge' } },
    { ...guest, uuid: 'cores', assignment: { cpus: '1', numa_nodes: [0] } },
    { ...guest, uuid: 'shared' },
  ] as const;
  assert.deepEqual(numaRows({ numa, guests }), [
    { cpus: 2, total_mib: 4096, memory_mib: 2048, huge_mib: 0, guests: ['cores'] },
    { cpus: 2, total_mib: 4096, memory_mib: 3048, huge_mib: 1000, guests: ['bound', 'huge'] },
  ]);
});
