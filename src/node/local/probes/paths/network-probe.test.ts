import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PeerNetworks } from '../../../../mesh/mesh-types.ts';
import { aNode, sceneState } from '../../../../ops/testing/placement-state.ts';
import { createTestEnv } from '../../../../runtime/testing/env.ts';
import { createNetworkProbe } from './network-probe.ts';

const nodeOf = (member: number) =>
  aNode(`n${member}`, {
    member,
    primary_ip: `192.0.2.${member}`,
    secondary_ip: `198.51.100.${member}`,
    addresses: [`/ip4/192.0.2.${member}/tcp/1820`],
  });

/** Returns a function that runs the probe once on n1, each time as a newly started agent. */
function host(listen = '/ip4/0.0.0.0/tcp/1820'): (seen: Partial<PeerNetworks>) => Promise<string> {
  const files = new Map<string, unknown>();
  return async (seen) => {
    const networks = { primary: true, secondary: true, has_secondary_worked: false, ...seen };
    const probe = createNetworkProbe({
      env: createTestEnv(),
      node_uuid: 'u-n1',
      options: { listen: [listen] },
      drivers: { paths: {} },
      state: sceneState({ nodes: [1, 2, 3].map(nodeOf) }),
      mesh: { isStanding: () => true, networksTo: () => networks, testNetworks: () => undefined },
      records: {
        read: async (name: string) => files.get(name),
        write: async (name: string, value: unknown) => void files.set(name, value),
      },
    } as unknown as Parameters<typeof createNetworkProbe>[0]);
    return (await probe!.run(false)).map(({ id, is_hint }) => (is_hint ? 'hint' : id)).join();
  };
}

test('a secondary network can fail only after it has worked, which outlasts the agent', async () => {
  const run = host();
  assert.equal(await run({ secondary: false }), 'hint');
  assert.equal(await run({ has_secondary_worked: true }), '');
  assert.equal(await run({ secondary: false }), 'secondary-network');
});

test('a failed primary network is one problem, and peers that are down or old are none', async () => {
  const run = host();
  assert.equal(await run({ primary: false }), 'primary-network');
  assert.equal(await run({ primary: false, secondary: false }), '');
  assert.equal(await run({ secondary: null }), '');
});

test('an agent that listens only on its primary address gives a hint', async () => {
  assert.equal(await host('/ip4/192.0.2.1/tcp/1820')({ secondary: null }), 'hint');
});
