/**
 * Names and recognizes the provisional (`.part`) files with which a paired cluster (the other site) uploads a
 * recovery point, which is a backup of a replicated instance. They are the only files in that instance's
 * backup folder that the other site can write. This file does no I/O.
 */

import type { StateView } from '../../../../config/api.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import type { DirectoryCall } from '../../../base/peer-calls.ts';
import { held_folder, heldKey, keyOfFile } from './held-files.ts';

export const partName = (name: string): string => `${name}.part`;

/**
 * Returns the recovery point ID of a provisional file, or undefined for any other name. A transfer has one
 * manifest, and two files for each of at most 64 disks.
 */
export const idOfPart = (name: string): string | undefined =>
  /^(\d{8}T\d{6}Z-[0-9a-f]{6})\.(json|disk([1-5]?\d|6[0-3])\.qcow2(\.sums)?)\.part$/.exec(name)?.[1];

/**
 * Returns the provisional files that belong to no transfer in progress.
 * @param state Must be at least as recent as the list of names.
 */
export function abandonedParts(state: StateView, names: readonly string[]): readonly string[] {
  const expected = new Set(
    state
      .list('site_replicas')
      .flatMap(({ incoming, points }) =>
        incoming === null || incoming.id === points.at(-1)?.id ? [] : incoming.id,
      ),
  );
  return names.filter((name) => idOfPart(name) !== undefined && !expected.has(idOfPart(name)!));
}

/**
 * Returns whether a call from another node to this node's backup directory merely passes on a write, sync or
 * removal that a transfer in progress from the other site permits.
 */
export function isPartCall(
  state: StateView,
  { target, call, args: [folder, files] }: DirectoryCall,
): boolean {
  if (!['writePiece', 'sync', 'remove'].includes(call)) return false;
  const receiving = state
    .list('site_replicas')
    .filter((each) => each.incoming?.complete === false && state.get('sites', each.site)?.target === target);
  const isHeldFor = (replica: SiteReplica): boolean => heldKey(state, replica) === keyOfFile(String(files));
  if (folder === held_folder && call !== 'remove' && receiving.some(isHeldFor)) return true;
  const open = receiving.filter((each) => each.folder === folder);
  if (call !== 'remove') return open.some(({ incoming }) => incoming!.id === idOfPart(String(files)));
  return open.length > 0 && Array.isArray(files) && abandonedParts(state, files).length === files.length;
}
