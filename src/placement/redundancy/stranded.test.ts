import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Instance, Node } from '../../config/model.ts';
import { createPlacementViewer } from '../../ops/planning/placement-view.ts';
import { aDisk, aGroup, aNode, anInstance, aReport, sceneState } from '../../ops/testing/placement-state.ts';
import { strandedBy } from './stranded.ts';

/**
 * Returns why `web` could not fail over from n1. n2 has memory only for its minmem, and n3 for its maxmem.
 */
function said(web: Partial<Instance>, n3: Partial<Node>, second = 'u-n2'): string {
  const nodes = ['u-n1', second];
  const state = sceneState({
    groups: [aGroup(), aGroup({ uuid: 'far', name: 'far' })],
    nodes: [aNode('n1'), aNode('n2'), aNode('n3', n3)],
    instances: [anInstance('web', 'n1', web)],
    disks: [{ ...aDisk('web', 'web', 1_024), mirror: { nodes, epoch: 1, in_sync: nodes, since: 1 } }],
  });
  const live = (uuid: string) => aReport(uuid === 'u-n2' ? { free_memory_mib: 800 } : {});
  return strandedBy(createPlacementViewer(state).view(live, []).cluster, ['u-n1'])
    .flatMap(({ reasons }) => reasons)
    .join();
}

const short = /^web needs 1024 MiB of memory, but at most 800 MiB is free, on n2/;

test('a guest needs its maxmem on a usable node of its group', () => {
  assert.equal(said({}, {}), '');
  assert.match(said({}, { group: 'far' }), short);
  assert.match(said({}, { drained: true }), short);
});

test('a mirrored one needs it where its second copy is', () => {
  const mirrored = { disk_template: 'mirror', disks: ['d-web'] };
  assert.match(said(mirrored, {}), short);
  assert.equal(said(mirrored, {}, 'u-n3'), '');
});

test('none is needed without auto_balance, with local disks, or while it is down', () => {
  const beparams = { maxmem: 1_024, auto_balance: false };
  for (const web of [{ beparams }, { disk_template: 'file' }, { admin_state: 'down' }] as const)
    assert.equal(said(web, { group: 'far' }), '');
});
