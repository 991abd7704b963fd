/**
 * The TLS settings for the link between two paired clusters: TLS 1.3 with a pre-shared key. OpenSSL always
 * adds a Diffie-Hellman exchange, which gives forward secrecy.
 */

import { constants, createHmac } from 'node:crypto';
import type { SecureContextOptions } from 'node:tls';
import type { LinkKey } from './types.ts';

export const handshake_timeout_ms = 5_000;

/** Pre-shared keys need a cipher with SHA-256. A session ticket would let a client in without its key. */
export const tls_settings: SecureContextOptions = {
  minVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256',
  secureOptions: constants.SSL_OP_NO_TICKET,
  ca: [],
};

/**
 * Derives the pre-shared key and its TLS identity from the shared secret. The identity is sent unencrypted,
 * so it reveals the name of neither cluster.
 */
export function credentialsOf({ secret, server }: LinkKey): { psk: Buffer; identity: string } {
  const derive = (purpose: string): Buffer =>
    createHmac('sha256', secret).update(`skein site link 1 ${purpose} ${server}`).digest();
  return { psk: derive('key'), identity: derive('identity').toString('hex') };
}
