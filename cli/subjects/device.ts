import type { Subject } from './subject.ts';

export const device = {
  columns: {
    device_pool: ['name', 'kind', 'tied', 'working_cnt', 'free_cnt', 'inst_list', 'devices'],
  },
  outcomes: {
    OP_DEVICE_POOL_ADD: (op) => `added device pool ${op.pool_name}`,
    OP_DEVICE_POOL_SET_PARAMS: (op) => `modified device pool ${op.pool_name}`,
    OP_DEVICE_POOL_REMOVE: (op) => `removed device pool ${op.pool_name}`,
  },
} as const satisfies Subject;
