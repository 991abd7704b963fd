import { named, type Subject } from './subject.ts';

export const cluster = {
  columns: {
    job: ['id', 'status', 'summary'],
    filter: ['uuid', 'watermark', 'priority', 'predicates', 'action', 'reason_trail'],
    lock: ['name', 'mode', 'owner', 'pending'],
  },
  outcomes: {
    OP_TAGS_SET: (op) => `added tags to ${op.name || 'the cluster'}`,
    OP_TAGS_DEL: (op) => `removed ${named('tag', op.tags)} from ${op.name || 'the cluster'}`,
    OP_CLUSTER_SET_PARAMS: () => 'modified the cluster settings',
    OP_CLUSTER_RENAME: (op) => `renamed the cluster to ${op.name}`,
    OP_CLUSTER_DESTROY: () => 'destroyed the cluster',
    OP_CLUSTER_ACTIVATE_MASTER_IP: () => 'activated the master IP address',
    OP_CLUSTER_DEACTIVATE_MASTER_IP: () => 'deactivated the master IP address',
  },
} as const satisfies Subject;
