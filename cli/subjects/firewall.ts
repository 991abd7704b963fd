import type { Subject } from './subject.ts';

export const firewall = {
  columns: {
    firewall: ['name', 'rule_cnt', 'inst_cnt', 'network_list', 'description'],
  },
  outcomes: {
    OP_FIREWALL_ADD: (op) => `created security group ${op.firewall_name}`,
    OP_FIREWALL_SET_PARAMS: (op) => `modified security group ${op.firewall_name}`,
    OP_FIREWALL_REMOVE: (op) => `removed security group ${op.firewall_name}`,
  },
} as const satisfies Subject;
