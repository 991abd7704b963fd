/**
 * The VM generation ID tells a guest that its disks have gone back in time or were copied. It is derived from
 * the instance's record, and is never part of a backup or an export, so no copy can inherit it.
 */

import { hash } from 'node:crypto';
import { levelHas } from '../levels.ts';
import type { Cluster, Instance } from '../model.ts';
import type { Draft } from '../store/draft.ts';

/**
 * Returns the ID in the form of a UUID. The formula must never change, or every guest would see a restore.
 * The instance's UUID alone is not enough, because a standby and a re-created instance can have the same one.
 */
export function generationId(cluster: Pick<Cluster, 'uuid'>, { uuid, ctime, rewound_at }: Instance): string {
  return uuidFrom([cluster.uuid, uuid, ctime, rewound_at ?? null]);
}

export const uuidFrom = (values: readonly unknown[]): string =>
  hash('sha256', JSON.stringify(values)).replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5');

/**
 * Gives the instance a new ID. Call it in the very command that permits the older data, so that no guest can
 * start in between. It ignores `vmgenid`, which may be turned on before the next start.
 */
export function renewGenerationId(draft: Draft, uuid: string, time: number): void {
  const instance = draft.get('instances', uuid);
  if (!instance || !levelHas(draft.cluster().feature_level, 'a VM generation ID')) return;
  // A counter would repeat its values after a downgrade, or after a recovery that has lost Raft log entries.
  const rewound_at = Math.max(time, (instance.rewound_at ?? 0) + 1);
  draft.put('instances', uuid, { ...instance, rewound_at });
}
