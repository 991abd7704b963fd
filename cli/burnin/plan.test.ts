import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makePlan } from './plan.ts';

const host = (name, group, more = {}) => ({ name, group, vm_capable: true, ...more });
const group = (name, templates) => ({ name, ipolicy: { 'disk-templates': templates }, diskparams: {} });
const enabled = ['mirror', 'rbd', 'blockdev', 'ext'];
const site = {
  cluster: { enabled_hypervisors: ['kvm'], enabled_disk_templates: enabled },
  groups: [group('a', ['mirror']), group('b', enabled)],
  hosts: [
    host('a1.example.org', 'a'),
    host('a2', 'a'),
    host('a3', 'a', { drained: true }),
    host('a4', 'a'),
    host('b1', 'b'),
  ],
};
const plan = (choices = {}) => makePlan(site, { disk_params: {}, ...choices });
const routes = (choices) =>
  plan(choices).routes.map(({ template, home, next }) => `${template} ${home} ${next}`);

test('every usable node is once the source and once the target within its group', () => {
  assert.deepEqual(routes(), [
    'mirror a1.example.org a2',
    'mirror a2 a4',
    'mirror a4 a1.example.org',
    'rbd b1 null',
  ]);
});

test('whatever is left out is named', () => {
  const skipped = plan().skipped.join('\n');
  for (const line of [
    /a3.*drained/,
    /rbd in group a.*policy/,
    /mirror in group b.*two nodes/,
    /blockdev/,
    /ext.*provider/,
    /moves.*group b/,
  ])
    assert.match(skipped, line);
});

test("the options accept short names and Ganeti's name for mirror", () => {
  assert.deepEqual(routes({ nodes: 'a1,a4,a4', diskTemplate: 'drbd' }), [
    'mirror a1.example.org a4',
    'mirror a4 a1.example.org',
  ]);
});

test('a choice that would test nothing is an error', () => {
  assert.throws(() => plan({ nodes: 'a3' }), /a3 is drained/);
  assert.throws(() => plan({ nodes: 'a9' }), /no node "a9"/);
  assert.throws(() => plan({ diskTemplate: 'plain' }), /not enabled/);
  assert.throws(() => plan({ diskTemplate: 'blockdev' }), /nothing to test/);
});
