import type { Subject } from './subject.ts';

export const disk = {
  columns: {
    disk: ['uuid', 'name', 'dev_type', 'size', 'instance.name', 'node'],
    extstorage: ['name', 'valid', 'dtotal', 'dfree'],
  },
  outcomes: {
    OP_DISK_REMOVE: (op) => `removed disk ${op.disk}`,
  },
} as const satisfies Subject;
