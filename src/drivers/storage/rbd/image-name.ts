/**
 * Derives from a disk's parameters where its RBD image is in Ceph, and as which Ceph user this host reaches
 * it. This module does no I/O.
 */

import { templateOf } from '../../../config/disk-templates.ts';
import type { Params } from '../../../config/model.ts';
import { DriverError } from '../../types.ts';
import type { DiskSpec } from '../types.ts';

export interface CephPool {
  readonly pool: string;
  /** '' is the default namespace. */
  readonly namespace: string;
  /** '' is Ceph's default user, admin. */
  readonly user: string;
}

export interface Image extends CephPool {
  readonly name: string;
  readonly through_kernel: boolean;
}

/** Matches the image names that cannot be mistaken for an option, a snapshot or a part of a URI. */
const valid_name = /^\w[\w.+-]*$/;

export function poolIn(params: Params): CephPool {
  const row = templateOf('rbd');
  const all = { ...row.params, ...params };
  const problem = row.paramsProblem?.(all);
  if (problem) throw new DriverError('invalid', problem);
  return { pool: String(all['pool']), namespace: String(all['namespace']), user: String(all['user-id']) };
}

export function imageOf(disk: DiskSpec, inherited: Params): Image {
  const params = { ...inherited, ...disk.params };
  const name = String(disk.logical_id[1] ?? '');
  if (!valid_name.test(name))
    throw new DriverError('invalid', `invalid RBD image ${JSON.stringify(disk.logical_id)}`);
  return { ...poolIn(params), name, through_kernel: params['access'] === 'kernelspace' };
}

/** `POOL` or `POOL/NAMESPACE`, as the `rbd` command takes it. */
export function poolSpec({ pool, namespace }: CephPool): string {
  return namespace === '' ? pool : `${pool}/${namespace}`;
}

export function imageSpec(image: CephPool & Pick<Image, 'name'>): string {
  return `${poolSpec(image)}/${image.name}`;
}

export function imageUri(image: Image): string {
  return `rbd:${imageSpec(image)}${image.user === '' ? '' : `:id=${image.user}`}`;
}
