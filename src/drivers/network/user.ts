/**
 * The network driver for the NIC mode `user`, which is QEMU's own user-mode network, for hosts without root.
 * Guests can open outgoing connections, but cannot be reached from outside.
 */
import { DriverError } from '../types.ts';
import type { NetworkDriver } from './types.ts';

/** Creates the driver. It has no devices to create or remove. */
export function createUserNetworkDriver(): NetworkDriver {
  return {
    mode: 'user',
    capabilities: () => Promise.resolve({ available: true, reason: '', details: {} }),
    async check({ rates }) {
      if (rates !== undefined)
        throw new DriverError('unsupported', 'a NIC in mode user cannot have a rate limit');
    },
    up: () => Promise.resolve({ ifname: null }),
    down: () => Promise.resolve(),
  };
}
