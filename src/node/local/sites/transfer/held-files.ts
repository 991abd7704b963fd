/**
 * Names the files in which a backup target holds the data blocks of unfinished transfers from a paired
 * cluster (site). The files outlive an attempt, so that the next one can continue. No completed backup refers
 * to them, and nothing relies on their content. This file does no I/O.
 */

import { hash } from 'node:crypto';
import type { StateView } from '../../../../config/api.ts';
import { cluster_key } from '../../../../config/keys.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import { clusters_per_file } from '../../../../drivers/backup-store/held-layout.ts';
import { cluster_bytes } from '../../../../drivers/backup-store/transfer/cluster-map.ts';
import type { StoredFile } from '../../../../drivers/backup-store/types.ts';

/**
 * An instance with this name would share the folder without harm, because the files of backups have different
 * names.
 */
export const held_folder = '_transfers';
export const max_disks = 64;

const shortHash = (text: string): string => hash('sha256', text).slice(0, 32);

/**
 * Returns the prefix of this cluster's keys. It is needed because another cluster may use the same directory.
 */
export const clusterPrefix = (state: StateView): string =>
  `${shortHash(state.get('cluster', cluster_key)!.uuid)}-`;

/**
 * Returns the key with which the names of one replicated instance's files begin. The instance's UUID is
 * hashed, because the other site chooses it.
 */
export const heldKey = (state: StateView, { site, instance }: SiteReplica): string =>
  clusterPrefix(state) + shortHash(`${site} ${instance}`);

export const keyOfFile = (name: string): string => name.split('.')[0]!;

/** Returns the name of the file that stores the time of the last attempt. */
export const attemptName = (key: string): string => `${key}.time`;

/** Returns the name prefix of a disk's block files. Each file's number is appended to it (held-layout.ts). */
export const heldName = (key: string, disk: number): string => `${key}.disk${disk}`;

/**
 * Returns for each disk the number of the cluster after the last one that is held. The result is empty if
 * there was no earlier attempt.
 */
export function reachedClusters(key: string, files: readonly StoredFile[]): number[] {
  const own = files.filter(({ name }) => keyOfFile(name) === key);
  const reached = new Array<number>(own.length === 0 ? 0 : max_disks).fill(0);
  for (const { name, size_bytes } of own) {
    const match = /\.disk(\d+)\.(\d+)$/.exec(name);
    if (match === null || Number(match[1]) >= max_disks) continue;
    const [disk, file] = [Number(match[1]), Number(match[2])];
    reached[disk] = Math.max(
      reached[disk]!,
      file * clusters_per_file + Math.ceil(size_bytes / cluster_bytes),
    );
  }
  return reached;
}
