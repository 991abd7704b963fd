/**
 * A node that is down cannot be told that a job is about to remove disks. These commands keep that notice for
 * it, so that it deletes the volumes when it is back (docs/internals/deletion.md).
 */
import { forgetFormerVolumes } from '../copies/former-disks.ts';
import * as is from '../field-schemas.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { pendingRemoval } from './disk-schemas.ts';

/** Beyond this number of notices, volumes are left to the administrator. */
const max_notices = 10_000;

export const removal_commands = {
  /** Returns whether the notice was stored. */
  'removal-announce': command({
    level: 6,
    fields: { removal: pendingRemoval },
    apply(draft, { removal }): boolean {
      const is_full = [...draft.values('pending_removals')].length >= max_notices;
      if (is_full || draft.get('nodes', removal.node) === undefined) return false;
      draft.put('pending_removals', removal.id, { ...removal, generation: draft.cluster().generation });
      return true;
    },
  }),
  'removal-done': command({
    level: 6,
    fields: { id: is.name },
    apply(draft, { id }): void {
      if (draft.get('pending_removals', id) !== undefined) draft.delete('pending_removals', id);
    },
  }),
};

export function forgetRemovals(draft: Draft, node_uuid: string): void {
  forgetFormerVolumes(draft, ({ node }) => node === node_uuid);
  for (const { id, node } of [...draft.values('pending_removals')])
    if (node === node_uuid) draft.delete('pending_removals', id);
}
