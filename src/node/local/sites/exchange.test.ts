/** Tests that the stored addresses of another site follow the node addresses that it announces. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../../config/commands.ts';
import { default_site_settings } from '../../../config/sites/apply-site.ts';
import { accept, stateWith, three_nodes, now as time } from '../../../config/testing/fixtures.ts';
import { exchange } from './exchange.ts';
import type { SiteWorld } from './types.ts';

/**
 * Returns a function that simulates a call from the other site, and resolves with the addresses that are
 * stored for that site afterwards.
 */
function pairedAt(addresses: readonly string[]): (...announced: string[]) => Promise<readonly string[]> {
  const state = stateWith(
    ...three_nodes,
    {
      type: 'backup-target-add',
      time,
      target: { name: 'points', kind: 'local', location: '/srv/points', node: 'node-1', timeout_s: 60 },
    } as Command,
    {
      type: 'site-add',
      time,
      name: 'dr',
      key: 'key',
      token_expires: null,
      settings: { ...default_site_settings, addresses, target: 'points' },
    },
  );
  const world = {
    state,
    env: { wall_s: () => time },
    propose: async (command: Command) => accept(state, command),
  };
  return async (...announced) => {
    const params = { replicas: [], ...(announced.length > 0 && { addresses: announced }) };
    const answer = await exchange(world as unknown as SiteWorld, state.get('sites', 'dr')!, params);
    assert.equal(answer.addresses?.[0], '192.0.2.11:7073');
    return state.get('sites', 'dr')!.addresses;
  };
}

test('addresses from the pairing follow one node and all nodes, and an added one stays', async () => {
  const call = pairedAt(['a:1', 'b:1', 'tunnel:1']);
  assert.deepEqual(await call('a:1', 'b:1'), ['a:1', 'b:1', 'tunnel:1']);
  assert.deepEqual(await call('a:1', 'c:1'), ['a:1', 'tunnel:1', 'c:1']);
  assert.deepEqual(await call('d:1', 'e:1'), ['tunnel:1', 'd:1', 'e:1']);
  assert.deepEqual(await call(), ['tunnel:1', 'd:1', 'e:1'], 'an older release says nothing');
});

test('the addresses of a site behind NAT stay', async () => {
  const call = pairedAt(['public:1']);
  await call('a:1');
  assert.deepEqual(await call('b:1'), ['public:1']);
});
