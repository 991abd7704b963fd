import type { Subject } from './subject.ts';

export const image = {
  columns: {
    image: ['name', 'format', 'size', 'disk_size', 'nodes'],
  },
  outcomes: {
    OP_IMAGE_ADD: (op) => `added image ${op.image_name}`,
    OP_IMAGE_REMOVE: (op) => `removed image ${op.image_name}`,
  },
} as const satisfies Subject;
