import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ApiToken } from '../../../../config/model.ts';
import { init, instanceAdd, stateWith } from '../../../../config/testing/fixtures.ts';
import { tokenGuard } from '../../access/token-guard.ts';

const state = stateWith(init, instanceAdd('web.shop'), instanceAdd('db.bank'));
const instances = [{ name: 'web.shop' }, { name: 'db.bank' }];

function ask(
  rights: readonly string[],
  method: 'usage' | 'usage.history' | 'metrics.node',
  answer: object,
  params = {},
) {
  const token = { name: 't', rights } as ApiToken;
  return tokenGuard(() => ({ state, token }))(method, params, async () => answer);
}

test('a token sees the usage and the metrics only of what it may read', async () => {
  const usage = { time: 1, unreachable: ['n2'], nodes: [{ name: 'n1' }], instances };
  const facts = { node: 'n1', host: {}, instances };
  const [shop, own] = [['instance:read:*.shop'], [instances[0]]];
  assert.deepEqual(await ask(shop, 'usage', usage), { time: 1, unreachable: [], nodes: [], instances: own });
  assert.deepEqual(await ask(shop, 'metrics.node', facts), { node: 'n1', host: null, instances: own });
  assert.deepEqual(await ask(['node:read'], 'usage', usage), { ...usage, instances: [] });
  assert.deepEqual(await ask(['node:read'], 'metrics.node', facts), { ...facts, instances: [] });
  for (const method of ['usage', 'metrics.node'] as const)
    await assert.rejects(ask(['job:read'], method, usage), { status: 403 });
});

test('a token gets the history only of what it may read', async () => {
  const history = (kind: string, name: string) =>
    ask(['instance:read:*.shop'], 'usage.history', { unreachable: ['n2'] }, { kind, name });
  assert.deepEqual(await history('instance', 'web.shop'), { unreachable: [] });
  await assert.rejects(history('instance', 'db.bank'), { status: 403 });
  await assert.rejects(history('instance', 'missing'), { status: 403 });
  await assert.rejects(history('node', state.list('nodes')[0]!.name), { status: 403 });
});
