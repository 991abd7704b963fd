/**
 * Text that only the holder of one key can read, as in ECIES: X25519 with a key made for this text alone,
 * HKDF-SHA-256 (RFC 5869), AES-256-GCM. Every host has such a key already: its identity, an Ed25519 key,
 * stands for one of X25519 (the same curve; RFC 7748, section 4.1), and its public half is in its PeerId,
 * which the configuration has.
 */
import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
} from 'node:crypto';
import { peerIdFromString } from '@libp2p/peer-id';
import type { Sealer } from '../host/host.ts';

const key_bytes = 32;
const nonce_bytes = 12;
const tag_bytes = 16;
/** Says what it is to whoever finds it, and which way it was sealed. */
const prefix = 'sealed1:';
/** Of a private key in PKCS #8 (RFC 8410): what comes before its 32 bytes. */
const pkcs8_head = Buffer.from('302e020100300506032b656e04220420', 'hex');

/** Of the field that both curves are over. */
const p = 2n ** 255n - 19n;

function power(base: bigint, exponent: bigint): bigint {
  let result = 1n;
  for (let square = base % p, left = exponent; left > 0n; left >>= 1n) {
    if (left & 1n) result = (result * square) % p;
    square = (square * square) % p;
  }
  return result;
}

/** Numbers are little-endian on both curves. */
const numberOf = (bytes: Uint8Array): bigint => BigInt(`0x${Buffer.from(bytes).reverse().toString('hex')}`);
const bytesOf = (number: bigint): Buffer =>
  Buffer.from(number.toString(16).padStart(2 * key_bytes, '0'), 'hex').reverse();

export const publicText = (key: KeyObject): string => key.export({ format: 'jwk' }).x ?? '';

/** @param text 32 bytes in base64url, as {@link publicText} gives them */
export const publicKeyOf = (text: string): KeyObject =>
  createPublicKey({ key: { kty: 'OKP', crv: 'X25519', x: text }, format: 'jwk' });

/** @param bytes 32 of them */
export const privateKeyOf = (bytes: Uint8Array): KeyObject =>
  createPrivateKey({ key: Buffer.concat([pkcs8_head, bytes]), format: 'der', type: 'pkcs8' });

/** What a host is sealed to. @throws for a PeerId that has no Ed25519 key in it */
export function publicKeyOfPeer(peer_id: string): KeyObject {
  const key = peerIdFromString(peer_id).publicKey;
  if (key?.type !== 'Ed25519') throw new Error(`PeerId ${peer_id}: expected the ID of an Ed25519 key`);
  // The highest bit is the sign of the other coordinate.
  const y = numberOf(key.raw) & (2n ** 255n - 1n);
  const u = ((1n + y) * power(p + 1n - y, p - 2n)) % p;
  return publicKeyOf(bytesOf(u).toString('base64url'));
}

/** @param seed the first 32 bytes of an Ed25519 private key */
export function privateKeyOfSeed(seed: Uint8Array): KeyObject {
  return privateKeyOf(createHash('sha512').update(seed).digest().subarray(0, key_bytes));
}

/** Never the same key and nonce twice: both come from a key that is made for one text. */
function secretsOf(mine: KeyObject, theirs: KeyObject, made: string, recipient: string) {
  const shared = diffieHellman({ privateKey: mine, publicKey: theirs });
  const bytes = Buffer.from(
    hkdfSync('sha256', shared, `${made}.${recipient}`, 'skein sealed 1', key_bytes + nonce_bytes),
  );
  return { key: bytes.subarray(0, key_bytes), nonce: bytes.subarray(key_bytes) };
}

/** @param to who can read it */
export function seal(to: KeyObject, text: string): string {
  const { publicKey, privateKey } = generateKeyPairSync('x25519');
  const made = publicText(publicKey);
  const { key, nonce } = secretsOf(privateKey, to, made, publicText(to));
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  const body = Buffer.concat([cipher.update(text, 'utf8'), cipher.final()]);
  const all = Buffer.concat([Buffer.from(made, 'base64url'), cipher.getAuthTag(), body]);
  return prefix + all.toString('base64url');
}

/** @throws Error, which does not tell what was given, when it is not sealed for this key or was changed */
export function unseal(own: KeyObject, sealed: string): string {
  const all = Buffer.from(sealed.slice(prefix.length), 'base64url');
  if (!sealed.startsWith(prefix) || all.length < key_bytes + tag_bytes)
    throw new Error(`the encrypted value is truncated or does not begin with ${prefix}`);
  const made = all.subarray(0, key_bytes).toString('base64url');
  const { key, nonce } = secretsOf(own, publicKeyOf(made), made, publicText(createPublicKey(own)));
  const decipher = createDecipheriv('aes-256-gcm', key, nonce, { authTagLength: tag_bytes });
  decipher.setAuthTag(all.subarray(key_bytes, key_bytes + tag_bytes));
  try {
    const body = decipher.update(all.subarray(key_bytes + tag_bytes));
    return Buffer.concat([body, decipher.final()]).toString();
  } catch {
    throw new Error('the value was encrypted with another key, or was modified');
  }
}

/** @param seed of the host's identity */
export function createSealer(seed: Uint8Array): Sealer {
  const own = privateKeyOfSeed(seed);
  return {
    makeKey() {
      const { publicKey, privateKey } = generateKeyPairSync('x25519');
      return { public_key: publicText(publicKey), private_key: privateKey.export({ format: 'jwk' }).d ?? '' };
    },
    seal: (to, text) =>
      seal('peer_id' in to ? publicKeyOfPeer(to.peer_id) : publicKeyOf(to.public_key), text),
    unseal: (private_key, sealed) =>
      unseal(private_key === null ? own : privateKeyOf(Buffer.from(private_key, 'base64url')), sealed),
  };
}
