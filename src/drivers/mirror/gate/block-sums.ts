/**
 * The two kinds of checksums with which the disk gates of two hosts compare blocks, so that a resync sends
 * only those that differ. A disk gate is the process that replicates the writes of mirrored disks.
 */
import { createCipheriv, hash } from 'node:crypto';
import type { TLSSocket } from 'node:tls';

export interface BlockSum {
  /** The NBD request flag with which a read asks for this kind of checksum. */
  readonly flag: number;
  readonly bytes: number;
  /** @param pieces the content of one block */
  of(pieces: readonly Buffer[]): Buffer;
}

/** A gate of release 0.2.0 knows only this kind. */
export const sha256_sum: BlockSum = {
  flag: 0x8000,
  bytes: 32,
  of: (pieces) => hash('sha256', Buffer.concat(pieces), 'buffer'),
};

const nonce = Buffer.alloc(12);

/**
 * Returns a checksum that uses GMAC with a key from the TLS session. GMAC is several times as fast as
 * SHA-256. Without the key, an attacker can make two blocks of 64 KiB collide only with a probability below
 * 2^-115. Sums with a fixed nonce would reveal the key, but they never leave the TLS session, and each
 * session has its own key.
 */
export function keyedSum(link: Pick<TLSSocket, 'exportKeyingMaterial'>): BlockSum {
  const key = link.exportKeyingMaterial(32, 'EXPORTER-skein-block-sums', Buffer.alloc(0));
  return {
    flag: 0x2000,
    bytes: 16,
    of(pieces) {
      const gmac = createCipheriv('aes-256-gcm', key, nonce);
      for (const piece of pieces) gmac.setAAD(piece);
      gmac.final();
      return gmac.getAuthTag();
    },
  };
}
