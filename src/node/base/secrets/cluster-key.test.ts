import assert from 'node:assert/strict';
import { test } from 'node:test';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import type { Command } from '../../../config/commands.ts';
import { redacted, withoutSecrets } from '../../../config/jobs/secrets.ts';
import {
  accept,
  init,
  node,
  nodeJoin,
  now,
  refuses,
  stateWith,
  tokenAdd,
} from '../../../config/testing/fixtures.ts';
import { createClusterKey } from './cluster-key.ts';
import { createSealer } from './sealing.ts';

type Init = Extract<Command, { type: 'cluster-init' }>;

async function makeHost() {
  const identity = await generateKeyPair('Ed25519');
  return {
    peer_id: peerIdFromPrivateKey(identity).toString(),
    sealer: createSealer(identity.raw.subarray(0, 32)),
  };
}

async function makeCluster() {
  const [first, second, third] = await Promise.all([makeHost(), makeHost(), makeHost()]);
  const state = stateWith({ ...(init as Init), node: { ...node, peer_id: first.peer_id } });
  const join = (number: number, peer_id: string) => {
    accept(state, tokenAdd(`t${number}`));
    accept(state, { ...nodeJoin(number, `t${number}`), peer_id });
  };
  join(2, second.peer_id);
  const proposed: Command[] = [];
  const keyOf = (node_uuid: string, { sealer }: typeof first) =>
    createClusterKey({
      state,
      sealer,
      node_uuid,
      env: { after: () => () => undefined, log: () => undefined, wall_s: () => now },
      async propose(command) {
        await Promise.resolve();
        proposed.push(command);
        accept(state, command);
      },
    });
  return { state, hosts: [first, second, third] as const, join, keyOf, proposed };
}

const op = {
  OP_ID: 'OP_INSTANCE_CREATE',
  osparams: { open: 'yes' },
  osparams_private: { root_pw: 'hunter2', gone: 'default', none: null },
  osparams_secret: { pin: 4711 },
};

test('every node reads what was sealed, and the log never has it in the clear; a later node is given the key', async () => {
  const { state, hosts, join, keyOf, proposed } = await makeCluster();
  const [one, two] = [keyOf('node-1', hosts[0]), keyOf('node-2', hosts[1])];
  const plain = [{ ops: [{ OP_ID: 'OP_TEST_DELAY' }] }];
  assert.equal(await one.sealJobs(plain), plain);
  assert.equal(proposed.length, 0, 'no key before there is a secret');

  // Two concurrent calls must create only one key.
  const [[job], [again]] = await Promise.all([one.sealJobs([{ ops: [op] }]), one.sealJobs([{ ops: [op] }])]);
  assert.equal(proposed.length, 1);
  const sealed = job!.ops[0]! as unknown as typeof op;
  assert.ok(!/hunter2|4711/.test(JSON.stringify([sealed, again, proposed])));
  assert.deepEqual(sealed.osparams, op.osparams);
  assert.deepEqual(Object.keys(sealed.osparams_private), ['root_pw', 'gone', 'none']);
  assert.deepEqual([sealed.osparams_private.gone, sealed.osparams_private.none], [null, null]);
  for (const key of [one, two]) {
    assert.equal(key.unseal(sealed.osparams_private.root_pw), 'hunter2');
    assert.equal(key.unseal(String(sealed.osparams_secret.pin)), '4711');
  }

  const sealOne = (key: string, value: string) =>
    one.sealJobs([{ ops: [{ ...op, osparams_private: { [key]: value } }] }]);
  const largest = 'x'.repeat(256 << 10);
  await sealOne('cloud-init-user-data', largest);
  await assert.rejects(sealOne('cloud-init-user-data', `${largest}x`), /256 KiB/);
  await assert.rejects(sealOne('cloud-init-user-data-base64', '#!'), /not Base64/);
  await assert.rejects(sealOne('root_pw', largest), /too long/);

  join(3, hosts[2].peer_id);
  const three = keyOf('node-3', hosts[2]);
  assert.throws(
    () => three.unseal(sealed.osparams_private.root_pw),
    /has not received the cluster encryption key/,
  );
  two.wake();
  three.wake();
  await new Promise(setImmediate);
  assert.equal(proposed.length, 1, 'only the first that has it gives it');
  one.wake();
  await new Promise(setImmediate);
  assert.equal(three.unseal(sealed.osparams_private.root_pw), 'hunter2');
  refuses(
    state,
    { type: 'cluster-set', time: now, changes: { secrets_key: 'other' } },
    'stale',
    /cannot be replaced/,
  );
});

test('what is too long is refused by the name of its parameter', async () => {
  const { hosts, keyOf } = await makeCluster();
  const long = { ...op, osparams_private: { root_pw: 'x'.repeat(20_000) } };
  await assert.rejects(
    keyOf('node-1', hosts[0]).sealJobs([{ ops: [long] }]),
    /^Error: a value in osparams_private is too long: expected at most 12188 bytes$/,
  );
});

test('opcodes within an opcode have secrets too', () => {
  const many = { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances: [op, { instance_name: 'web' }] };
  const shown = withoutSecrets(many);
  assert.ok(!/hunter2|4711/.test(JSON.stringify(shown)));
  assert.deepEqual(withoutSecrets(op).osparams_secret, { pin: redacted });
  const names = { OP_ID: 'OP_INSTANCE_QUERY_DATA', instances: ['web'] };
  assert.equal(withoutSecrets(names), names);
});
