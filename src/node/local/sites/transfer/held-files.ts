/**
 * The files in which a site's target holds the blocks of unfinished transfers. They outlive an attempt, but
 * no recovery point refers to them, and nothing relies on their content. Pure.
 */

import { hash } from 'node:crypto';
import type { StateView } from '../../../../config/api.ts';
import { cluster_key } from '../../../../config/keys.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import { clusters_per_file } from '../../../../drivers/backup-store/held-layout.ts';
import { cluster_bytes } from '../../../../drivers/backup-store/transfer/cluster-map.ts';
import type { StoredFile } from '../../../../drivers/backup-store/types.ts';

/** An instance of this name would share it without harm, because backups have other file names. */
export const held_folder = '_transfers';
export const max_disks = 64;

const shortHash = (text: string): string => hash('sha256', text).slice(0, 32);

/** Begins the keys of this cluster, because another one may use the same directory. */
export const clusterPrefix = (state: StateView): string =>
  `${shortHash(state.get('cluster', cluster_key)!.uuid)}-`;

/**
 * Begins the names of a standby's files. The other site chooses the instance's UUID, so that is not used as
 * it is.
 */
export const heldKey = (state: StateView, { site, instance }: SiteReplica): string =>
  clusterPrefix(state) + shortHash(`${site} ${instance}`);

export const keyOfFile = (name: string): string => name.split('.')[0]!;

/** This file has the time of the last attempt. */
export const attemptName = (key: string): string => `${key}.time`;

/** The number of a file follows it (held-layout.ts). */
export const heldName = (key: string, disk: number): string => `${key}.disk${disk}`;

/** For each disk, the cluster after the last one that is held. Empty if there was no earlier attempt. */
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
