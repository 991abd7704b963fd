/**
 * Tests that maintenance does not take down a host that has the only in-sync replica of a running instance.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { createOpRun } from '../engine/op-context.ts';
import { createSession } from '../engine/session.ts';
import { createFakeWorld, node_uuid } from '../testing/fake-world.ts';
import { copyBehind, lastingTrouble } from './trouble.ts';

test('a second copy that does not count is waited for, unless nobody can bring it up to date', () => {
  const world = createFakeWorld();
  world.addInstance('twin', { template: 'mirror' });
  world.addInstance('other');
  assert.equal(copyBehind(world.state), null);
  const disks = [{ uuid: 'disk-twin', if_epoch: 1 }];
  world.apply({ type: 'mirror-alone', time: 1, uuid: 'inst-twin', if_epoch: 1, disks });
  assert.match(copyBehind(world.state)!, /secondary replica of disk\/0 of instance twin is out of sync/);
  assert.equal(copyBehind(world.state, 'inst-other'), null);

  const second = { type: 'node-set', time: 1, uuid: node_uuid(2) } as const;
  world.apply({ ...second, changes: { offline: true } });
  assert.equal(copyBehind(world.state), null, 'its host is away for good');
  world.apply({ ...second, changes: { offline: false } });
  assert.notEqual(copyBehind(world.state), null);
  world.apply({
    type: 'instance-set',
    time: 1,
    uuid: 'inst-twin',
    if_epoch: null,
    changes: { admin_state: 'down' },
  });
  assert.equal(copyBehind(world.state), null, 'copies are made only while the guest runs');
});

test('a host that is silent for a moment while copies are waited for is waited for, too', async () => {
  const world = createFakeWorld();
  world.addInstance('twin', { template: 'mirror' });
  const disks = [{ uuid: 'disk-twin', if_epoch: 1 }];
  world.apply({ type: 'mirror-alone', time: 1, uuid: 'inst-twin', if_epoch: 1, disks });
  const silent = { from_s: 300, to_s: 320 };
  const now_s = () => ports.now_ms() / 1000;
  const ports = world.ports();
  const live = (node: string) =>
    now_s() >= silent.from_s && now_s() < silent.to_s && node === node_uuid(2) ? undefined : ports.live(node);
  const session = createSession(world.ports({ live }), {
    onHalt: (_unknown, why) => assert.fail(why),
    onProgress: () => undefined,
  });
  const { context } = createOpRun(session, 1, 0, [], () => []);
  async function ask(): Promise<readonly unknown[]> {
    let answer: string | null | undefined;
    void lastingTrouble(context).then((found) => (answer = found));
    while (answer === undefined) {
      world.advance(1_000);
      session.changed();
      await setImmediate();
    }
    return [answer, now_s()];
  }
  const changes = { admin_state: 'down' } as const;
  ports.after(600_000, () =>
    world.apply({ type: 'instance-set', time: 1, uuid: 'inst-twin', if_epoch: null, changes }),
  );
  assert.deepEqual(await ask(), [null, 600]);

  silent.from_s = now_s();
  silent.to_s = Number.POSITIVE_INFINITY;
  assert.deepEqual(await ask(), ['node n2 is unreachable', 660]);
});

test('a resync is waited for as long as it advances', async () => {
  const world = createFakeWorld();
  world.addInstance('twin', { template: 'mirror' });
  const disks = [{ uuid: 'disk-twin', if_epoch: 1 }];
  world.apply({ type: 'mirror-alone', time: 1, uuid: 'inst-twin', if_epoch: 1, disks });
  const ports = world.ports();
  const hours = () => ports.now_ms() / 3_600_000;
  const live = (node: string) => ({
    ...ports.live(node)!,
    mirrors: [{ disk: 'disk-twin', left_bytes: Math.max(1, 9 - hours()) * 2 ** 40 }],
  });
  const session = createSession(world.ports({ live }), {
    onHalt: (_unknown, why) => assert.fail(why),
    onProgress: () => undefined,
  });
  let answer: string | null | undefined;
  void lastingTrouble(createOpRun(session, 1, 0, [], () => []).context).then((found) => (answer = found));
  while (answer === undefined) {
    world.advance(600_000);
    await setImmediate();
  }
  assert.match(String(answer), /out of sync/);
  assert.equal(hours(), 10);
});
