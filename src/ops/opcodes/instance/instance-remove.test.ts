/**
 * Tests removing an instance whose host is lost after the guest has stopped, but before the disks are
 * removed. Leader failures are tested in ../../engine/resume.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, leftovers, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';

const [n1, n2] = [1, 2].map(node_uuid) as [string, string];

async function removeWhileLost(template: string, acted: boolean) {
  const world = createFakeWorld();
  world.addInstance('web', { template });
  for (const uuid of [n1, n2]) if (template === 'sharedfile') world.nodes.get(uuid)!.disks.add('disk-web');
  const engine = lead(world, 1, {
    call: ({ verb, node }) => {
      if (verb !== 'disk.remove' || node !== n1) return;
      if (acted) for (const each of world.nodes.values()) each.disks.delete('disk-web');
      world.nodes.get(n1)!.guests.clear();
      world.evidence.set(n1, { kind: 'power', text: 'off' });
    },
  });
  const [job] = world.submit([{ OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web' }]);
  await settle(world, () => ended(world, job!));
  engine.stop();
  const { status, ops } = world.job(job!);
  return { world, status, text: JSON.stringify(ops[0]!.result) };
}

for (const acted of [false, true]) {
  test(`its host is lost ${acted ? 'after' : 'before'} it removed a disk that others reach: another removes it`, async () => {
    const { world, status, text } = await removeWhileLost('sharedfile', acted);
    assert.equal(status, 'success', text);
    assert.equal(world.state.count('instances'), 0);
    assert.ok(world.calls.some(({ verb, node }) => verb === 'disk.remove' && node !== n1));
    for (const { disks } of world.nodes.values()) assert.equal(disks.size, 0);
    assert.deepEqual(leftovers(world), []);
  });
}

test('a disk of its host alone waits for that: the instance is still listed, and can be removed again', async () => {
  const { world, status, text } = await removeWhileLost('file', false);
  assert.equal(status, 'error');
  assert.match(text, /its node was lost: n1 is down/);
  assert.equal(world.state.count('instances'), 1);
});

test('what the guest left is removed with its end, or by a step of its own where the host is of an older version', async () => {
  for (const older of [false, true]) {
    const world = createFakeWorld();
    world.addInstance('web', {});
    const engine = lead(world, 1, {
      call: ({ verb, node, key: { job, op, step, undo } }) => {
        const result = { was_running: true };
        if (older && verb === 'instance.stop')
          world.nodes.get(node)!.done.set(JSON.stringify([job, op, step, undo]), result);
      },
    });
    const [job] = world.submit([{ OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web' }]);
    await settle(world, () => ended(world, job!));
    engine.stop();
    assert.equal(world.job(job!).status, 'success');
    assert.equal(world.calls.filter(({ verb }) => verb === 'instance.cleanup').length, older ? 1 : 0);
    assert.equal(world.nodes.get(n1)!.guests.size, 0);
  }
});

for (const health of ['lost', 'fenced'] as const)
  test(`ignore_failures does not wait for a secondary node that is ${health}`, async () => {
    const world = createFakeWorld();
    world.addInstance('web', { template: 'mirror' });
    world.evidence.set(node_uuid(2), { kind: 'power', text: 'off' });
    world.apply({ type: 'node-health', time: 1, uuid: node_uuid(2), health, reason: '', if_boot: 1 });
    lead(world, 1);
    const [job] = world.submit([
      { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web', ignore_failures: true },
    ]);
    await settle(world, () => ended(world, job!), 5_000);
    assert.equal(world.job(job!)?.status, 'success');
    assert.equal(world.state.count('instances'), 0);
  });
