import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../config/model.ts';
import { aNode, anInstance, aPlanning, sceneState } from '../testing/placement-state.ts';
import { fullNames } from './full-names.ts';

const creation = { OP_ID: 'OP_INSTANCE_CREATE', instance_name: 'new' };
const state = sceneState({
  nodes: [aNode('n1.lab'), aNode('n2.lab')],
  instances: ['web.a', 'db.a', 'db.b', 'new.a', 'old.a'].map((name) => anInstance(name, 'n1.lab')),
  jobs: [aPlanning(1, creation.OP_ID, null, creation).job],
});

test('short names mean the only one that begins so, and never an instance that is about to get the name', () => {
  const start = (instance_name: string) => ({ OP_ID: 'OP_INSTANCE_STARTUP', instance_name });
  const rename = { OP_ID: 'OP_INSTANCE_RENAME', instance_name: 'web', new_name: 'old' };
  const cases: readonly (readonly [OpInput, Readonly<Record<string, unknown>>])[] = [
    [start('web'), { instance_name: 'web.a' }],
    [start('web.a'), {}],
    [start('i-web.a'), {}],
    [start('db'), {}],
    [start('we'), {}],
    [start('new'), {}],
    [start('old'), {}],
    [rename, { instance_name: 'web.a' }],
    [{ ...rename, new_name: 'web' }, { instance_name: 'web.a' }],
    [{ ...creation, instance_name: 'web', pnode: 'n1' }, { pnode: 'n1.lab' }],
    [{ OP_ID: 'OP_NODE_ADD', node_name: 'n1' }, {}],
    [{ OP_ID: 'OP_OOB_COMMAND', node_names: ['n2', 'n3'] }, { node_names: ['n2.lab', 'n3'] }],
    [{ OP_ID: 'OP_INSTANCE_QUERY_DATA', instances: ['web', 'db'] }, { instances: ['web.a', 'db'] }],
    [{ OP_ID: 'OP_TAGS_SET', kind: 'node', name: 'n1' }, { name: 'n1.lab' }],
    [{ OP_ID: 'OP_TAGS_SET', kind: 'instance', name: 'web' }, { name: 'web.a' }],
  ];
  for (const [op, changed] of cases)
    assert.deepEqual(fullNames(state, [op, rename])(op), { ...op, ...changed });
});
