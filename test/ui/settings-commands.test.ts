/** The forms for cluster settings and node groups submit the same opcodes as the commands that they show. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { startFakeAgent } from '../../cli/testing/fake-agent.ts';
import { default_ipolicy } from '../../src/config/cluster/ipolicy.ts';
import { opcodes } from '../../src/ops/opcodes/registry.ts';
import { cluster_sections, ha_sections, timing_section } from '../../ui/cluster/sections.ts';
import { changeSettings, currentValue, fieldText, readField } from '../../ui/cluster/setting.ts';
import * as groups from '../../ui/groups/actions.ts';
import { convertAction, growDiskAction } from '../../ui/instances/hardware-actions.ts';
import { changePolicy, inheritPolicy } from '../../ui/policy/actions.ts';
import { ignoringPolicy } from '../../ui/policy/ignore.ts';
import { assertEquivalent } from './equivalence.ts';

const agent = await startFakeAgent();
after(() => agent.close());

const cluster = {
  beparams: { vcpus: 2, maxmem: 2048, minmem: 128 },
  nicparams: { mode: 'bridged', link: 'br1' },
  ipolicy: { 'vcpu-ratio': 4, 'memory-ratio': 1.5 },
  balancing: { measured_load: true },
};
const retyped = (setting) => [
  setting,
  readField(setting, fieldText(setting, currentValue(setting, cluster))).value,
];

const policy = { ...default_ipolicy, 'disk-templates': ['file'] };
const ranges = policy.minmax.map(({ min, max }) => ({ min: { ...min, 'cpu-count': 2 }, max }));

for (const action of [
  ...[...cluster_sections, ...ha_sections].map(({ title, settings }) =>
    changeSettings(title, settings.map(retyped)),
  ),
  groups.addGroup('rack2', 'last_resort'),
  groups.renameGroup('rack2', 'rack3'),
  groups.setGroupPolicy('rack2', 'unallocable'),
  groups.assignNodes('rack2', ['n1', 'n2']),
  groups.removeGroup('rack2'),
  changePolicy(null, policy, ranges, ['file']),
  changePolicy('rack2', policy, [...ranges, ...ranges], ['file', 'mirror']),
  inheritPolicy('rack2'),
  ignoringPolicy(growDiskAction('web', 0, 2048)),
  ignoringPolicy(convertAction('web', 'mirror', 'n2')),
])
  test(action.title, () => assertEquivalent(agent, action, (op) => opcodes.get(op.OP_ID).parse(op)));

test('a time is typed in seconds, and an empty field is not zero', () => {
  const margin = timing_section.settings.find(({ key }) => key === 'margin_ms');
  assert.deepEqual(readField(margin, ' 1,5'), { value: 1500 });
  assert.deepEqual(readField(margin, ''), { error: 'Enter a number from 0 to 86400.' });
});
