import assert from 'node:assert/strict';
import { test } from 'node:test';
import { opcodes } from '../../../ops/opcodes/registry.ts';
import { fillOpcode } from './resource.ts';

test('a null in a body counts as omitted, unless a required parameter accepts it', () => {
  const OP_ID = 'OP_POOL_SET_PARAMS';
  const body = { nodes: null, pool_name: null, comment: null, unknown: null };
  assert.deepEqual(fillOpcode(OP_ID, body, {}), { OP_ID, nodes: null });
});

test('every opcode can be built from a body that has a null', () => {
  for (const OP_ID of opcodes.keys()) assert.deepEqual(fillOpcode(OP_ID, { comment: null }, {}), { OP_ID });
});
