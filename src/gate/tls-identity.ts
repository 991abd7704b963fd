/**
 * Who a gate is to its peers: a certificate and its key. A peer is known by the fingerprint of its public key and by
 * nothing else; issuer, names and dates of a certificate are not looked at. TLS 1.3 only, so that whoever shows a
 * certificate has proven to hold its key.
 */
import { createHash, createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';

export interface TlsIdentity {
  /** PEM */
  readonly cert: string;
  /** PEM */
  readonly key: string;
  readonly fingerprint: string;
}

const key_types = ['ed25519', 'ec'];

/** @param origin where the texts are from, for the message. @throws Error when they are no such pair. */
export function tlsIdentity(cert: string, key: string, origin: string): TlsIdentity {
  let certificate: X509Certificate;
  let private_key: KeyObject;
  try {
    certificate = new X509Certificate(cert);
    private_key = createPrivateKey(key);
  } catch (error) {
    throw new Error(
      `${origin}: ${(error as Error).message}, expected a certificate and its private key as PEM`,
    );
  }
  const type = private_key.asymmetricKeyType ?? 'unknown';
  if (!key_types.includes(type))
    throw new Error(`${origin}: the key's type is ${type}, expected ${key_types.join(' or ')}`);
  if (!certificate.checkPrivateKey(private_key))
    throw new Error(`${origin}: the private key does not match the certificate`);
  return { cert, key, fingerprint: fingerprintOf(certificate) };
}

export function fingerprintOf(certificate: X509Certificate): string {
  return createHash('sha256')
    .update(certificate.publicKey.export({ type: 'spki', format: 'der' }))
    .digest('hex');
}

/** '' when the peer has shown no certificate. */
export function peerFingerprint(socket: TLSSocket): string {
  const certificate = socket.getPeerX509Certificate();
  return certificate === undefined ? '' : fingerprintOf(certificate);
}

/** For `tls.connect` and `tls.createServer`: the peer is judged by its fingerprint afterwards. */
export function tlsOptions(identity: TlsIdentity) {
  const { cert, key } = identity;
  return { cert, key, rejectUnauthorized: false, minVersion: 'TLSv1.3' as const };
}
