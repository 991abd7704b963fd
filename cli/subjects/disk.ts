import type { Subject } from './subject.ts';

export const disk = {
  columns: {
    disk: ['uuid', 'name', 'dev_type', 'size', 'instance.name', 'node'],
    extstorage: ['name', 'valid', 'dtotal', 'dfree'],
  },
  outcomes: {
    OP_POOL_ADD: (op) => `added storage pool ${op.pool_name}`,
    OP_POOL_SET_PARAMS: (op) => `modified storage pool ${op.pool_name}`,
    OP_POOL_DRAIN: (op) => `drained storage pool ${op.pool_name}`,
    OP_POOL_MARK: (op) => `marked storage pool ${op.pool_name} on ${op.node_name}`,
    OP_POOL_REMOVE: (op) => `removed storage pool ${op.pool_name}`,
    OP_DISK_MOVE: (op) => `moved disk ${op.disk} to pool ${op.pool}`,
    OP_INSTANCE_MOVE_DISK: (op) => `moved disk ${op.disks} of ${op.instance_name} to pool ${op.pool}`,
    OP_DISK_REMOVE: (op) => `removed disk ${op.disk}`,
  },
} as const satisfies Subject;
