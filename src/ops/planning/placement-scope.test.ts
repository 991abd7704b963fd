import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Choice } from '../placement-types.ts';
import { aGroup, aNode, anInstance, sceneState } from '../testing/placement-state.ts';
import { createScope } from './placement-scope.ts';

test('a choice that reaches across the border of the group, or brings a label into it, makes all nodes count', () => {
  const state = sceneState({
    groups: [aGroup({ uuid: 'near' }), aGroup({ uuid: 'far' })],
    nodes: [...['a', 'b'].map((name) => aNode(name, { group: 'near' })), aNode('z', { group: 'far' })],
    instances: [anInstance('web', 'a'), anInstance('db', 'b'), anInstance('mail', 'z')],
  });
  const scopeOf = createScope(state);
  const scopeWith = (choice: Choice) =>
    [
      ...(scopeOf({ type: 'relocate', instance: 'i-web', may_stay: false, to: null }, [choice]) ?? ['all']),
    ].join();
  const of = { job: 1, op: 0 };
  const labelled = anInstance('db', 'b', { tags: ['skein:label:x'] });
  const fresh = { ...of, kind: 'new', instance: anInstance('new', 'a'), disks: [], starts: true } as const;
  const within: readonly Choice[] = [
    { ...of, kind: 'move', instance: 'i-db', node: 'u-a' },
    { ...fresh, node: 'u-a', second: 'u-b' },
    { ...fresh, node: 'u-z', instance: labelled },
  ];
  const across: readonly Choice[] = [
    { ...of, kind: 'move', instance: 'i-db', node: 'u-z' },
    { ...of, kind: 'move', instance: 'i-mail', node: 'u-a' },
    { ...of, kind: 'grow', instance: labelled },
    { ...fresh, node: 'u-a', second: 'u-z' },
    { ...fresh, node: 'u-z', second: 'u-a' },
    { ...fresh, node: 'u-a', instance: labelled },
  ];
  for (const choice of within) assert.equal(scopeWith(choice), 'u-a,u-b', JSON.stringify(choice));
  for (const choice of across) assert.equal(scopeWith(choice), 'all', JSON.stringify(choice));
});
