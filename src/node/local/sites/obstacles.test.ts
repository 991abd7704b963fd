import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, node_uuid } from '../../../ops/testing/fake-world.ts';
import { addStandby, pointNumber } from '../../../ops/testing/standby-scenarios.ts';
import { obstacles } from './obstacles.ts';
import type { SiteWorld } from './types.ts';

test('the standbys that a switch starts must fit on their node together', async () => {
  const w = createFakeWorld();
  addStandby(w);
  w.apply({
    type: 'replica-begin',
    time: 1,
    site: 'prod',
    instance: 'inst-db',
    epoch: 1,
    id: pointNumber(2),
    name: 'db',
  });
  w.addInstance('db', { up: false });
  const report = w.ports().live(node_uuid(1))!;
  const changes = { beparams: { memory: Math.round(report.free_memory_mib * 0.6) } };
  for (const uuid of ['inst-web', 'inst-db'])
    w.apply({ type: 'instance-set', time: 1, uuid, if_epoch: null, changes });
  const world: Partial<SiteWorld> = {
    state: w.state,
    readBarrier: async () => undefined,
    liveNodes: () => new Map([[node_uuid(1), report]]),
  };
  const ask = (start: boolean) =>
    obstacles(world as SiteWorld, w.state.get('sites', 'prod')!, {
      instances: [
        { instance: 'inst-web', start },
        { instance: 'inst-db', start: true },
      ],
    });
  assert.deepEqual((await ask(false)).problems, [null, null]);
  assert.deepEqual((await ask(true)).problems, [null, 'its standby does not fit on node n1']);
});
