import type { Sealer } from '../../../src/node/base/host/host.ts';

const prefix = 'sealed1:';

/**
 * A stand-in for the encryption of secrets. It only encodes the text, because real encryption uses random
 * numbers that no seed determines.
 */
export const sim_sealer: Sealer = {
  makeKey: () => ({ public_key: 'public', private_key: 'private' }),
  seal: (_to, text) => `${prefix}${Buffer.from(text).toString('base64url')}`,
  unseal: (_key, sealed) => Buffer.from(sealed.slice(prefix.length), 'base64url').toString(),
};
