import type { Subject } from './subject.ts';

export const node = {
  columns: {
    node: ['name', 'dtotal', 'dfree', 'mtotal', 'mnode', 'mfree', 'pinst_cnt', 'sinst_cnt'],
    group: ['name', 'node_cnt', 'pinst_cnt', 'alloc_policy', 'ndparams'],
  },
  outcomes: {
    OP_NODE_SET_PARAMS: (op) =>
      op.new_name ? `renamed node ${op.node_name} to ${op.new_name}` : `modified node ${op.node_name}`,
    OP_NODE_REMOVE: (op) => `removed node ${op.node_name}`,
    OP_GROUP_ADD: (op) => `created node group ${op.group_name}`,
    OP_GROUP_SET_PARAMS: (op) => `modified node group ${op.group_name}`,
    OP_GROUP_RENAME: (op) => `renamed node group ${op.group_name} to ${op.new_name}`,
    OP_GROUP_REMOVE: (op) => `removed node group ${op.group_name}`,
    OP_GROUP_ASSIGN_NODES: (op) => `assigned ${[op.nodes].flat().join(', ')} to node group ${op.group_name}`,
    OP_GROUP_EVACUATE: (op) => `evacuated node group ${op.group_name}`,
  },
} as const satisfies Subject;
