import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fakePreview } from '../../../../ops/testing/fake-preview.ts';
import { createFakeWorld, type FakeWorld, node_uuid } from '../../../../ops/testing/fake-world.ts';
import { planProtection } from './plan-protection.ts';

function setUp(...names: string[]): FakeWorld {
  const world = createFakeWorld();
  const changes = { enabled_disk_templates: ['file', 'mirror'] };
  world.apply({ type: 'cluster-set', time: 1, changes });
  for (const name of names) world.addInstance(name, { template: 'file' });
  return world;
}

/** @param spare_mib The free space of n2 and n3. */
function planOf(world: FakeWorld, allow_restart: boolean, spare_mib = 10_000) {
  const { state, live: real } = world.ports();
  const live = (node: string) => ({
    ...real(node)!,
    ...(node !== node_uuid(1) && { free_disk_mib: spare_mib }),
  });
  const nodes = state.list('nodes');
  const view = {
    state,
    voters: nodes.map(({ member }) => member),
    leader: nodes[0]!.member,
    wall_s: 1,
    live: new Map(nodes.map(({ uuid }) => [uuid, live(uuid)])),
    held: '',
  };
  const wishes = { all: false, allow_restart, shutdown_timeout_s: 1, names_secondary: true };
  return planProtection(view, () => undefined, fakePreview(world, { live }), state.list('instances'), wishes);
}

test('the plan has the migration that follows a conversion, to the new secondary', async () => {
  const { steps, guests, space } = await planOf(setUp('web'), false);
  assert.deepEqual(
    steps.map(({ kind, migrates, restarts, deletes }) => [kind, migrates, restarts, deletes]),
    [
      ['convert-live', false, false, true],
      ['sync', false, false, false],
      ['migrate', true, false, false],
    ],
  );
  const second = steps[0]!.jobs[0]![0]!['remote_node'];
  assert.equal(steps[2]!.jobs[0]![0]!['target_node'], second);
  assert.equal(guests[0]!.result, 'planned');
  assert.deepEqual(
    space.map(({ node, size_mib }) => [node, size_mib]),
    [
      ['n1', 128],
      [second, 128],
    ],
  );
});

test('guests must fit together', async () => {
  const { guests, space } = await planOf(setUp('a', 'b', 'c'), false, 200);
  assert.deepEqual(
    guests.map(({ result }) => result),
    ['planned', 'planned', 'unprotected'],
  );
  assert.match(guests[2]!.reason, /needs 128 MiB/);
  assert.deepEqual(space.map(({ node }) => node).sort(), ['n1', 'n2', 'n3']);
});

test('a restart is named, and is offered if it is not allowed', async () => {
  const world = setUp('web');
  const changes = { beparams: { always_failover: true } };
  world.apply({ type: 'instance-set', time: 1, uuid: 'inst-web', if_epoch: null, changes });
  assert.partialDeepStrictEqual((await planOf(world, false)).guests, [
    { result: 'unprotected', restart_helps: true },
  ]);
  const { steps, guests } = await planOf(world, true);
  assert.match(steps[0]!.text, /^Stop instance web .* convert .* start instance web/);
  assert.deepEqual([steps[0]!.restarts, guests[0]!.result], [true, 'planned']);
});
