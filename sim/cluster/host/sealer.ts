import type { Sealer } from '../../../src/node/base/host/host.ts';

const prefix = 'sealed1:';

/** It hides nothing, because real encryption draws random numbers that no seed determines. */
export const sim_sealer: Sealer = {
  makeKey: () => ({ public_key: 'public', private_key: 'private' }),
  seal: (_to, text) => `${prefix}${Buffer.from(text).toString('base64url')}`,
  unseal: (_key, sealed) => Buffer.from(sealed.slice(prefix.length), 'base64url').toString(),
};
