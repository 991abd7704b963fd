import type { Subject } from './subject.ts';

export const snapshot = {
  columns: {
    snapshot: ['instance', 'name', 'ctime', 'status', 'size', 'consistency', 'nodes'],
  },
  outcomes: {
    OP_SNAPSHOT_CREATE: (op, result) => `created snapshot ${result} of ${op.instance_name}`,
    OP_SNAPSHOT_ROLLBACK: (op) => `rolled ${op.instance_name} back to snapshot ${op.snapshot_name}`,
    OP_SNAPSHOT_REMOVE: (op) => `removed snapshot ${op.snapshot_name} of ${op.instance_name}`,
  },
} as const satisfies Subject;
