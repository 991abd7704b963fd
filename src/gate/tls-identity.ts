/**
 * The certificate and key with which a disk gate, the process that replicates mirrored disks, authenticates
 * itself to the gates of other nodes. A peer is identified only by the fingerprint of its public key, and the
 * issuer, names and dates of its certificate are ignored. Only TLS 1.3 is allowed, in which a peer that
 * presents a certificate has proven that it holds the private key.
 */
import { createHash, createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';

export interface TlsIdentity {
  /** The certificate in PEM format. */
  readonly cert: string;
  /** The private key in PEM format. */
  readonly key: string;
  readonly fingerprint: string;
}

const key_types = ['ed25519', 'ec'];

/**
 * @param origin names the files in error messages
 * @throws Error unless the texts are a supported certificate and its private key
 */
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

/** Returns '' if the peer has presented no certificate. */
export function peerFingerprint(socket: TLSSocket): string {
  const certificate = socket.getPeerX509Certificate();
  return certificate === undefined ? '' : fingerprintOf(certificate);
}

/**
 * Options for `tls.connect` and `tls.createServer`. They accept any certificate, so the caller must check the
 * fingerprint.
 */
export function tlsOptions(identity: TlsIdentity) {
  const { cert, key } = identity;
  return { cert, key, rejectUnauthorized: false, minVersion: 'TLSv1.3' as const };
}
