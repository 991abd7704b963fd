/**
 * Creates self-signed certificates for the tests of the disk gate, which replicates mirrored disks over TLS.
 * They are encoded as DER by hand, because Node can generate keys but not certificates (RFC 5280, RFC 8410).
 */
import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { type TlsIdentity, tlsIdentity } from '../tls-identity.ts';

function der(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const body = Buffer.concat(parts);
  const { length } = body;
  const header = length < 128 ? [tag, length] : [tag, 0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from(header), body]);
}

const sequence = (...parts: readonly Uint8Array[]): Buffer => der(0x30, ...parts);
const bytes = (hex: string): Buffer => Buffer.from(hex, 'hex');
const algorithms = {
  ed25519: sequence(bytes('06032b6570')),
  ec: sequence(bytes('06082a8648ce3d040302')),
  rsa: sequence(bytes('06092a864886f70d01010b'), bytes('0500')),
};
const keys: Record<keyof typeof algorithms, () => { publicKey: KeyObject; privateKey: KeyObject }> = {
  ed25519: () => generateKeyPairSync('ed25519'),
  ec: () => generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  rsa: () => generateKeyPairSync('rsa', { modulusLength: 2048 }),
};

export function testCertificate(type: keyof typeof algorithms = 'ed25519'): { cert: string; key: string } {
  const { publicKey, privateKey } = keys[type]();
  const name = sequence(der(0x31, sequence(bytes('0603550403'), der(0x0c, Buffer.from('gate')))));
  const year = (text: string): Buffer => der(0x17, Buffer.from(`${text}0101000000Z`));
  const content = sequence(
    der(0xa0, bytes('020102')),
    bytes('020101'),
    algorithms[type],
    name,
    // The validity period is long past, because the gate does not check the dates.
    sequence(year('20'), year('21')),
    name,
    publicKey.export({ type: 'spki', format: 'der' }),
  );
  const signature = sign(type === 'ed25519' ? null : 'sha256', content, privateKey);
  const whole = sequence(content, algorithms[type], der(0x03, bytes('00'), signature));
  const lines = whole.toString('base64').replace(/.{64}/g, '$&\n');
  return {
    cert: `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n`,
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
  };
}

export function testIdentity(type: keyof typeof algorithms = 'ed25519'): TlsIdentity {
  const { cert, key } = testCertificate(type);
  return tlsIdentity(cert, key, 'test');
}
