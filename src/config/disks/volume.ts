/**
 * Builds the description of a disk that is passed to a storage driver. Job steps store this description, so
 * `params` is omitted for a disk that has no parameters of its own.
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
