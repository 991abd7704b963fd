import type { Subject } from './subject.ts';

export const network = {
  columns: {
    network: ['name', 'network', 'gateway', 'mac_prefix', 'group_list', 'tags'],
  },
  outcomes: {
    OP_NETWORK_ADD: (op) => `created network ${op.network_name}`,
    OP_NETWORK_SET_PARAMS: (op) => `modified network ${op.network_name}`,
    OP_NETWORK_RENAME: (op) => `renamed network ${op.network_name} to ${op.new_name}`,
    OP_NETWORK_REMOVE: (op) => `removed network ${op.network_name}`,
    OP_NETWORK_CONNECT: (op) => `connected network ${op.network_name} to node group ${op.group_name}`,
    OP_NETWORK_DISCONNECT: (op) => `disconnected network ${op.network_name} from node group ${op.group_name}`,
  },
} as const satisfies Subject;
