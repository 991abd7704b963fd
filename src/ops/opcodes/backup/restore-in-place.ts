/** Plans which disks a restore in place writes, before it has written anything. */

import { disksOf } from '../../../config/copies/survivors.ts';
import { first_level, levelHas } from '../../../config/levels.ts';
import type { Instance } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { isObject, name, type Param, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import { clusterOf, needNode } from '../common/lookup.ts';
import type { DiskMap } from '../disk/match-disks.ts';
import { type Unwritten, unwrittenDisks } from '../disk/overwrite.ts';
import { matchBackup } from './restore-checks.ts';
import type { LocatedBackup } from './target-lookup.ts';

const isRef = (value: unknown): boolean => Number.isInteger(value) || name.read(value) !== undefined;

export const disk_map: Param<DiskMap> = {
  expected: 'an object that maps disks of the backup to disks of the instance or to none, by index or name',
  required: true,
  schema: { type: 'object', additionalProperties: { type: ['string', 'integer'] } },
  read: (value) =>
    isObject(value) && Object.values(value).every(isRef)
      ? Object.fromEntries(Object.entries(value).map(([from, to]) => [from, String(to)]))
      : undefined,
};

/** The fields are missing from the plans of earlier releases. */
interface DiskPlan extends Unwritten {
  /** Warnings about the disks that are left out. */
  readonly notes?: readonly string[];
}

/** Release 0.3.0 and older ignore a map, and write each disk to the one in the same position. */
function matchesByIdentity({ state, ports }: RunContext, node: string): boolean {
  const level = Math.max(clusterOf(state).feature_level, (ports.live(node)?.levels ?? first_level).newest);
  return levelHas(level, 'matching disks by their identity');
}

/** @throws OpError if it is not clear which disk gets which data. */
export function planDisksInPlace(
  ctx: RunContext,
  { settings: { disks: saved }, pending_disks: pending }: LocatedBackup,
  instance: Instance,
  map: DiskMap | null,
): DiskPlan {
  const { state } = ctx;
  const match = matchBackup(state, saved, instance, { pending, map });
  if (match.length > 0 && match.every((index) => index === null))
    throw wrongInput('the disk map leaves out every disk of the backup, so there is nothing to restore');
  const { node } = instance.owner;
  const isInOrder = (): boolean =>
    String(match) === String(matchBackup(state, saved, instance, { pending, mode: 'in-order' }));
  if (!matchesByIdentity(ctx, node) && (map !== null || !isInOrder()))
    throw new OpError(
      'OpPrereqError',
      `node ${needNode(state, node).name} is down, or runs a release that can restore disks only in their saved order; upgrade it, or restore the backup under a new name with --as`,
      'wrong_state',
    );
  const notes = [
    ...match.flatMap((index, at) => (index === null ? `disk ${at} of the backup is left out` : [])),
    ...disksOf(state, instance).flatMap((_disk, index) =>
      match.includes(index) ? [] : `disk ${index} of the instance is not restored and keeps its data`,
    ),
  ];
  const written = instance.disks.filter((_uuid, index) => match.includes(index));
  return { ...(notes.length > 0 && { notes }), ...unwrittenDisks(state, instance.disks, written) };
}
