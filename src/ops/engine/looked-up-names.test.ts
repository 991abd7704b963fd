import assert from 'node:assert/strict';
import { test } from 'node:test';
import { token_source, user_source } from '../../config/jobs/reason-trail.ts';
import type { OpInput } from '../../config/model.ts';
import { readNic } from '../opcodes/instance/instance-spec.ts';
import { withLookedUpNames } from './looked-up-names.ts';

const found = { full_name: 'Web.example.org', address: '192.0.2.7' };
const full = 'web.example.org';
const create = {
  OP_ID: 'OP_INSTANCE_CREATE',
  instance_name: 'web',
  name_check: true,
  nics: [{ ip: 'auto' }, {}],
};
const made = { ...create, instance_name: full, nics: [{ ip: found.address }, {}] };

async function taken(ops: readonly OpInput[], source = 'gnt:user') {
  const job = { ops, priority: 0, depends: [], reason: [[source, '', 0] as const] };
  return (await withLookedUpNames([job], async (name) => (name === 'unknown' ? null : found)))[0]!.ops;
}

test('name_check gives the full name and the address, and later opcodes mean that instance', async () => {
  const start = { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web' };
  assert.deepEqual(await taken([start, create, start]), [start, made, { ...start, instance_name: full }]);
  const many = { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances: [create] };
  assert.deepEqual(await taken([many]), [{ ...many, instances: [made] }]);
  const rename = { OP_ID: 'OP_INSTANCE_RENAME', instance_name: 'web', new_name: 'web', name_check: true };
  assert.deepEqual(await taken([rename]), [{ ...rename, new_name: full }]);
});

test('a name stays that is not checked, not found, an alias, or a token’s', async () => {
  const ops = [{ name_check: false }, { instance_name: 'unknown' }, { instance_name: 'www' }].map(
    (other) => ({ ...create, ...other }),
  );
  assert.deepEqual(await taken(ops), ops);
  assert.throws(() => readNic({ ip: 'auto' }, 0), /ip=auto .*--name-check/);
  assert.deepEqual(await taken([create], token_source), [{ ...made, instance_name: 'web' }]);
  assert.deepEqual(await taken([create], user_source), [{ ...made, instance_name: 'web' }]);
});
