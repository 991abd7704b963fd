import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { projectAdd, projectSet, require_login } from '../../../../config/testing/projects.ts';
import { createFakeWorld, type FakeWorld, type Hooks } from '../../../testing/fake-world.ts';
import { lead, runOp } from '../../../testing/harness.ts';
import { web } from '../../../testing/scenario.ts';
import {
  addProd,
  deliver,
  pointNumber,
  receive,
  rehearse,
  sent_nic,
  sentDisk,
} from '../../../testing/standby-scenarios.ts';

const promote = { OP_ID: 'OP_SITE_PROMOTE', site_name: 'prod', ignore_peer: true };

async function world(t: TestContext, hooks: Hooks = {}): Promise<FakeWorld> {
  const w = createFakeWorld();
  addProd(w);
  t.after(lead(w, 1, hooks).stop);
  await runOp(w, {
    OP_ID: 'OP_NETWORK_ADD',
    network_name: 'office',
    network: '10.1.0.0/29',
    skein_overlay: true,
  });
  const networks = w.state.list('networks').map(({ uuid }) => uuid);
  for (const command of [require_login, projectAdd('shop', { networks }), projectAdd('blog', { networks })])
    w.apply(command);
  return w;
}

/** Each point has more vCPUs and larger disks than the one before. */
function send(w: FakeWorld, n: number, groups: readonly string[] = [], network = 'office'): void {
  const guest = {
    hvparams: {},
    beparams: { vcpus: n },
    project: 'shop',
    nics: [{ link: '', groups, source_check: true }],
  };
  deliver(
    w,
    n,
    {
      disks: [{ ...sentDisk(1, 16 * n), uuid: 'disk' }],
      nics: [{ ...sent_nic, network, ips: ['10.1.0.2'] }],
    },
    { guest },
  );
}

test('no quota keeps a standby from being created, updated, rehearsed, rebuilt or promoted', async (t) => {
  const w = await world(t);
  w.apply(projectSet('shop', { quota: { instances: 0, vcpus: 0, memory: 0, disk: 0, addresses: 0 } }));
  for (const n of [1, 2]) {
    send(w, n);
    assert.equal(await runOp(w, receive), pointNumber(n));
  }
  assert.partialDeepStrictEqual(await runOp(w, rehearse), [{ name: 'web' }]);

  await runOp(w, { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web' });
  assert.equal(await runOp(w, promote), null);
  assert.deepEqual([web(w)!.project, web(w)!.admin_state], ['shop', 'up']);
  const grow = { OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name: 'web', disk: 0, amount: 8 };
  assert.match(String(await runOp(w, grow)), /would exceed its quota/);
});

test('at feature level 4 a quota applies to a standby, as it does on a host of the earlier release', async (t) => {
  const w = await world(t);
  w.apply(projectSet('shop', { quota: { instances: 0 } }));
  w.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 4 } });
  send(w, 1);
  assert.match(String(await runOp(w, receive)), /would exceed its quota/);
});
