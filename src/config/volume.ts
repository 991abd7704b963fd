/** What a storage driver is told about a disk. Steps record it, so a disk without parameters of its own has no `params`. */

import type { Disk } from './model.ts';

type Stored = Pick<Disk, 'uuid' | 'size' | 'mode' | 'logical_id' | 'params'>;

export function volumeSpec(
  { uuid, size, mode, logical_id, params }: Stored,
  instance_name: string,
  index: number,
): Stored & { readonly instance_name: string; readonly index: number } {
  return { uuid, instance_name, index, size, mode, logical_id, ...(params && { params }) };
}
