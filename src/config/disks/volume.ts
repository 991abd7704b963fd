/**
 * What a storage driver is told about a disk. Steps record it, so a disk without parameters of its own has no
 * `params`.
 */

import { usesProviders } from '../disk-templates.ts';
import type { Disk } from '../model.ts';

type Stored = Pick<Disk, 'uuid' | 'size' | 'mode' | 'logical_id' | 'params'>;

export function volumeSpec(
  {
    uuid,
    size,
    mode,
    logical_id,
    params,
    dev_type = '',
    name,
  }: Stored & Partial<Pick<Disk, 'dev_type' | 'name'>>,
  instance_name: string,
  index: number,
): Stored & { readonly instance_name: string; readonly index: number; readonly name?: string } {
  const named = name && usesProviders(dev_type) ? { name } : {};
  return { uuid, instance_name, index, size, mode, logical_id, ...(params && { params }), ...named };
}
