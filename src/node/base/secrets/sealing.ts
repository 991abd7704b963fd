/**
 * Encrypts ("seals") text so that only the holder of one private key can read it. The scheme follows ECIES:
 * X25519 with an ephemeral key for each text, HKDF-SHA-256 (RFC 5869), and AES-256-GCM.
 *
 * Every host already has a suitable key. Its Ed25519 identity key converts to an X25519 key, because the
 * curves are equivalent (RFC 7748, section 4.1). The public key is contained in the host's PeerId, which is
 * in the configuration.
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
/** Marks a value as encrypted, and identifies the version of the scheme. */
const prefix = 'sealed1:';
/** The bytes that precede the 32 bytes of an X25519 private key in PKCS #8 (RFC 8410). */
const pkcs8_head = Buffer.from('302e020100300506032b656e04220420', 'hex');

/** The prime of the field over which both curves are defined. */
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

/** @param text 32 bytes in base64url, as {@link publicText} returns them. */
export const publicKeyOf = (text: string): KeyObject =>
  createPublicKey({ key: { kty: 'OKP', crv: 'X25519', x: text }, format: 'jwk' });

/** @param bytes The 32 bytes of the key. */
export const privateKeyOf = (bytes: Uint8Array): KeyObject =>
  createPrivateKey({ key: Buffer.concat([pkcs8_head, bytes]), format: 'der', type: 'pkcs8' });

/**
 * Returns the X25519 public key with which text is encrypted for a host.
 * @throws If the PeerId contains no Ed25519 key.
 */
export function publicKeyOfPeer(peer_id: string): KeyObject {
  const key = peerIdFromString(peer_id).publicKey;
  if (key?.type !== 'Ed25519') throw new Error(`PeerId ${peer_id}: expected the ID of an Ed25519 key`);
  // The highest bit is the sign of the other coordinate.
  const y = numberOf(key.raw) & (2n ** 255n - 1n);
  const u = ((1n + y) * power(p + 1n - y, p - 2n)) % p;
  return publicKeyOf(bytesOf(u).toString('base64url'));
}

/**
 * Converts an Ed25519 private key to an X25519 private key.
 *
 * @param seed The first 32 bytes of the Ed25519 private key.
 */
export function privateKeyOfSeed(seed: Uint8Array): KeyObject {
  return privateKeyOf(createHash('sha512').update(seed).digest().subarray(0, key_bytes));
}

/**
 * Derives the AES key and nonce. They never repeat, because both derive from an ephemeral key that is used
 * for only one text.
 */
function secretsOf(mine: KeyObject, theirs: KeyObject, made: string, recipient: string) {
  const shared = diffieHellman({ privateKey: mine, publicKey: theirs });
  const bytes = Buffer.from(
    hkdfSync('sha256', shared, `${made}.${recipient}`, 'skein sealed 1', key_bytes + nonce_bytes),
  );
  return { key: bytes.subarray(0, key_bytes), nonce: bytes.subarray(key_bytes) };
}

/** @param to The recipient's public key. */
export function seal(to: KeyObject, text: string): string {
  const { publicKey, privateKey } = generateKeyPairSync('x25519');
  const made = publicText(publicKey);
  const { key, nonce } = secretsOf(privateKey, to, made, publicText(to));
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  const body = Buffer.concat([cipher.update(text, 'utf8'), cipher.final()]);
  const all = Buffer.concat([Buffer.from(made, 'base64url'), cipher.getAuthTag(), body]);
  return prefix + all.toString('base64url');
}

/**
 * @throws An error that does not reveal the input, if the value was not encrypted for this key or was
 * modified.
 */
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

/** @param seed The seed of the host's Ed25519 identity key. */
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
