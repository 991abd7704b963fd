/** Tests what repair does about a share that hangs on n1. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_ha } from '../../../../config/defaults.ts';
import {
  aCluster,
  aDisk,
  aGroup,
  aNode,
  anInstance,
  aReport,
  sceneState,
} from '../../../../ops/testing/placement-state.ts';
import { subjectOf } from '../planner/diagnose.ts';
import { besideHungShare } from '../planner/symptoms/lost-storage.ts';
import { hungHostsToPowerOff } from './hung-hosts.ts';

const hangs = { problem: 'it does not answer', is_lasting: true };
const pair = ['u-n2', 'u-n1'];

function worldOf({
  ha,
  hang = 'hung',
  elsewhere = { is_lasting: true },
  has_other,
  mirror,
  silent,
  n3,
  n1,
  ...changes
}) {
  const cluster = aCluster({
    feature_level: 7,
    shared_file_storage_dir: '/srv',
    ha: { ...default_ha, power_off_hung: 'yes', ...ha },
  });
  const nodes = [
    aNode('n1', { member: 1, ndparams: { oob_program: '/oob' }, ...n1 }),
    aNode('n2', { member: 2 }),
    aNode('n3', { member: 3 }),
  ];
  const instances = [
    anInstance('vm', 'n1', { disks: ['d-a'] }),
    ...(has_other ? [anInstance('other', 'n1', { disk_template: 'diskless' })] : []),
  ];
  const disks = [
    { ...aDisk('a', 'vm', 64), dev_type: 'sharedfile' },
    { ...aDisk('b', 'mirrored', 64), dev_type: 'mirror', mirror: { nodes: pair, in_sync: pair, ...mirror } },
  ];
  const guests = instances.map(({ uuid }, at) => ({
    uuid,
    epoch: 1,
    state: 'running',
    ...(at === 0 && { storage_hang: hang }),
  }));
  const heard = nodes.filter(({ name }) => name !== silent);
  return {
    now_ms: 1e7,
    leader_since_ms: 0,
    wall_s: 0,
    ha: default_ha,
    state: sceneState({ cluster, nodes, instances, disks }),
    cluster,
    nodes,
    groups: [aGroup()],
    instances,
    live: new Map([
      ['u-n1', aReport({ guests, shared_storage: { '/srv': hangs } })],
      ['u-n2', aReport({ shared_storage: { '/srv': elsewhere } })],
      ['u-n3', aReport(n3)],
    ]),
    heard: new Map(heard.map(({ uuid }) => [uuid, { ...default_ha, uuid, boot: 1, heard_at_ms: 1e7 }])),
    ...changes,
  };
}

const switchedOff = (scene) => hungHostsToPowerOff(worldOf(scene), [1, 2, 3]).map(({ name }) => name);

test('a host whose guests all hang on a share that works elsewhere is switched off', () => {
  assert.deepEqual(switchedOff({}), ['n1']);
});

for (const [when, scene] of Object.entries({
  'by default': { ha: { power_off_hung: default_ha.power_off_hung, power_off: 'yes' } },
  'while it has a working guest': { has_other: true },
  'before its guest has hung for two minutes': { hang: 'stalled' },
  'if the share hangs everywhere': { elsewhere: hangs },
  'if the share has only just returned elsewhere': { elsewhere: {} },
  'while it has the last replica in sync': { mirror: { in_sync: ['u-n1'] } },
  'while it has the secondary of a failed primary': { mirror: { own_failed: true } },
  'while another voter is unreachable': { silent: 'n3' },
  'while another voter is degraded': { n3: { ailing: 'its data directory has failed' } },
  'if the policy forbids a failover': { ha: { autorepair: 'migrate' } },
  'while HA is disarmed': { n1: { disarmed: 1 } },
  'if no other host could run its guest': { whyCannotRun: () => 'is too full' },
}))
  test(`the host stays on ${when}`, () => assert.deepEqual(switchedOff(scene), []));

test('only the guests that do not use the share leave, and only if it keeps working elsewhere', () => {
  function leaving(scene) {
    const world = worldOf({ has_other: true, ...scene });
    return world.instances.filter((one) => besideHungShare(subjectOf(world, one))).map(({ name }) => name);
  }
  assert.deepEqual([{}, { elsewhere: hangs }, { elsewhere: {} }].map(leaving), [['other'], [], []]);
});
