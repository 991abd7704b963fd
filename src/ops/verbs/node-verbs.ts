/**
 * The table of all verbs, which are the remote calls that jobs make to nodes. src/node/start/actions.ts names
 * the implementation of each.
 */

import { backup_verbs } from './backup-verbs.ts';
import { device_verbs } from './device-verbs.ts';
import { disk_verbs } from './disk-verbs.ts';
import { export_verbs } from './export-verbs.ts';
import { guest_verbs } from './guest-verbs.ts';
import { host_verbs } from './host-verbs.ts';
import { image_verbs } from './image-verbs.ts';
import { migration_verbs } from './migration-verbs.ts';
import { pool_verbs } from './pool-verbs.ts';
import { replica_verbs } from './replica-verbs.ts';
import { snapshot_verbs } from './snapshot-verbs.ts';
import { takeover_verbs } from './takeover-verbs.ts';
import type { VerbTraits } from './verb.ts';

export const node_verbs = {
  ...backup_verbs,
  ...disk_verbs,
  ...export_verbs,
  ...guest_verbs,
  ...host_verbs,
  ...image_verbs,
  ...migration_verbs,
  ...pool_verbs,
  ...device_verbs,
  ...replica_verbs,
  ...snapshot_verbs,
  ...takeover_verbs,
};

export type VerbName = keyof typeof node_verbs;

/** The `args` and the `result` of each verb. */
export type NodeVerbs = { [V in VerbName]: NonNullable<(typeof node_verbs)[V]['types']> };

/**
 * Returns the traits of a verb. A recorded step may have a verb that is not in the table: one of the engine,
 * such as `commit`, or one of a later release.
 */
export function verbTraits(name: string): VerbTraits {
  return Object.hasOwn(node_verbs, name) ? node_verbs[name as VerbName] : { lease: false };
}
