import assert from 'node:assert/strict';
import { createPublicKey, generateKeyPairSync } from 'node:crypto';
import { test } from 'node:test';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { privateKeyOfSeed, publicKeyOfPeer, publicText, seal, unseal } from './sealing.ts';

test('what is sealed to a PeerId is read with the identity behind it, and with no other', async () => {
  for (let round = 0; round < 8; round++) {
    const identity = await generateKeyPair('Ed25519');
    const to = publicKeyOfPeer(peerIdFromPrivateKey(identity).toString());
    const own = privateKeyOfSeed(identity.raw.subarray(0, 32));
    assert.equal(publicText(to), publicText(createPublicKey(own)));
    const sealed = seal(to, 'hünter2');
    assert.equal(unseal(own, sealed), 'hünter2');
    assert.notEqual(seal(to, 'hünter2'), sealed);
    assert.throws(() => unseal(generateKeyPairSync('x25519').privateKey, sealed), /with another key/);
  }
});

test('what was changed, cut short or never sealed is refused, and not repeated', () => {
  const { publicKey, privateKey } = generateKeyPairSync('x25519');
  const sealed = seal(publicKey, 'hunter2');
  const other = sealed.at(-2) === 'A' ? 'B' : 'A';
  assert.throws(() => unseal(privateKey, sealed.slice(0, -2) + other + sealed.at(-1)), /was modified/);
  for (const wrong of ['hunter2', sealed.slice(0, 40), `x${sealed}`])
    assert.throws(
      () => unseal(privateKey, wrong),
      (error: Error) => /does not begin/.test(error.message) && !error.message.includes('hunter2'),
    );
});
