/** Creates the key of an ACME account. */
import { generateKeyPairSync, hash } from 'node:crypto';

export function makeAccountKey(): { readonly pem: string; readonly thumbprint: string } {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  // RFC 7638 prescribes these members in this order.
  const { crv, kty, x, y } = publicKey.export({ format: 'jwk' });
  return {
    pem: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
    thumbprint: hash('sha256', JSON.stringify({ crv, kty, x, y }), 'base64url'),
  };
}
