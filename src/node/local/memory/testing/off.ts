import { createTestEnv } from '../../../../runtime/testing/env.ts';
import { HostMemory } from '../host-memory.ts';

/** The `memory` of an `ActionWorld` in which automatic ballooning is off. */
export const ballooning_off = new HostMemory({
  env: createTestEnv(),
  state: { get: () => undefined },
  drivers: { hypervisors: new Map() },
  node_uuid: '',
  propose: () => Promise.reject(new Error('nothing is ballooned')),
});
