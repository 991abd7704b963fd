/**
 * Tests changing the vCPUs and memory of a running instance, and the parameters that prepare a guest for
 * that.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, type Hooks } from '../../../testing/fake-world.ts';
import { lead, runOp } from '../../../testing/harness.ts';
import { NodeCallError } from '../../../types.ts';

type Dict = Readonly<Record<string, unknown>>;

function setUp(hooks: Hooks = {}) {
  const world = createFakeWorld();
  world.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['kvm', 'fake'] } });
  lead(world, 1, hooks);
  const run = async (op: string, instance_name: string, more: Dict) =>
    String(await runOp(world, { OP_ID: `OP_INSTANCE_${op}`, instance_name, ...more }));
  const usual = { mode: 'create', disk_template: 'file', disks: [{ size: 128 }], nics: [], os_type: 'noop' };
  return {
    world,
    create: (name: string, hvparams: Dict, more: Dict = {}) =>
      run('CREATE', name, { ...usual, pnode: 'n1', beparams: { memory: 256 }, hvparams, ...more }),
    instance: (name: string) => world.state.list('instances').find((each) => each.name === name)!,
    /** Modifies the instance. Returns the verbs that were called on nodes, and the job's log and result. */
    async modify(more: Dict) {
      const before = world.calls.length;
      const result = await run('SET_PARAMS', 'web', more);
      const { log } = world.state.list('jobs').at(-1)!.ops[0]!;
      const verbs = world.calls.slice(before).map(({ verb }) => verb);
      return { verbs, said: `${JSON.stringify(log)} ${result}` };
    },
  };
}

const maximum = { max_vcpus: 255, max_memory: '4t' };

test('a guest with a maximum is resized at once, and its balloon after that', async () => {
  const { create, modify, instance } = setUp();
  await create('web', maximum);
  assert.equal(instance('web').hvparams['max_memory'], 4 * 1024 * 1024);
  const { verbs, said } = await modify({ beparams: { vcpus: 2, maxmem: 512 }, runtime_mem: 400 });
  assert.deepEqual(verbs, ['instance.resize', 'instance.balloon']);
  assert.match(said, /web now has 2 vCPUs.*web now has 512 MiB of memory/);
  assert.doesNotMatch(said, /next start/);
});

test('the node is not asked without a maximum, or with hotplug turned off', async () => {
  for (const [hvparams, hotplug] of [
    [{}, true],
    [maximum, false],
  ] as const) {
    const { create, modify } = setUp();
    await create('web', hvparams);
    const { verbs, said } = await modify({ beparams: { vcpus: 2 }, hotplug });
    assert.deepEqual(verbs, []);
    assert.match(said, /take effect at the next start/);
  }
});

test('nothing is added beyond the capacity of the node, or to an exclusive guest', async () => {
  for (const [beparams, tags, why] of [
    [{ maxmem: '1t' }, [], /gets 1048576 MiB of memory at its next start .*lacks the capacity/],
    [{ memory: 512 }, ['skein:memory:exclusive'], /at its next start .*exclusive/],
  ] as const) {
    const { create, modify } = setUp();
    await create('web', maximum, { tags });
    assert.match((await modify({ beparams, ignore_ipolicy: true, force: true })).said, why);
  }
});

test('if hotplug fails, the job fails and the new size is kept for the next start', async () => {
  const { create, modify, instance } = setUp({
    call({ verb }) {
      if (verb === 'instance.resize') throw new NodeCallError('failed', 'QEMU refused');
    },
  });
  await create('web', maximum);
  assert.match(
    (await modify({ beparams: { vcpus: 2 } })).said,
    /was modified, but hotplug failed.*QEMU refused/,
  );
  assert.equal(instance('web').beparams['vcpus'], 2);
});

test('a maximum that QEMU could not honor is refused when it is set', async () => {
  const { create, modify } = setUp();
  await create('web', {});
  for (const [hvparams, why] of [
    [{ max_memory: '1g', acpi: false }, /max_memory=1024 requires acpi/],
    [{ max_vcpus: 2, machine_version: 'microvm' }, /requires the machine type pc or q35/],
    [{ max_memory: '1t', cpu_type: 'qemu64' }, /above 896 GiB/],
    [{ max_vcpus: 2, kvm_extra: '-smp 1' }, /cannot be combined with -smp/],
    [{ max_vcpus: 6, cpu_cores: 2, cpu_threads: 2 }, /a multiple of cpu_cores \* cpu_threads \(4\)/],
    [{ max_vcpus: 8, cpu_sockets: 2, cpu_cores: 2 }, /equal to cpu_sockets \* cpu_cores \(4\)/],
  ] as const)
    assert.match((await modify({ hvparams })).said, why);
});

test('only a new q35 instance at feature level 3 gets the bridge unasked', async () => {
  const { world, create, modify, instance } = setUp();
  const q35 = { machine_version: 'q35' };
  const setLevel = (feature_level: number) =>
    world.apply({ type: 'cluster-set', time: 1, changes: { feature_level } });
  setLevel(2);
  await create('web', q35);
  assert.match((await modify({ hvparams: { max_vcpus: 4 } })).said, /needs feature level 3/);
  setLevel(3);
  await create('new', q35);
  await create('without', { ...q35, q35_hotplug: false });
  await create('pc', {});
  assert.deepEqual(
    ['web', 'new', 'without', 'pc'].map((name) => instance(name).hvparams['q35_hotplug']),
    [undefined, true, false, undefined],
  );
});
