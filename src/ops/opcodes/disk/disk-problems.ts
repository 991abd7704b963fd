/** What the disks of an instance suffer from, as its node said last: in words that say which, where, and what becomes of it. Pure. */
import type { StateView } from '../../../config/api.ts';
import type { DiskMirror, Instance } from '../../../config/model.ts';
import type { LiveNode } from '../../types.ts';

/** @param live what the node of its owner reported last; undefined: nothing */
export function diskTroubles(
  state: Pick<StateView, 'get'>,
  instance: Instance,
  live: Pick<LiveNode, 'guests' | 'mirrors'> | undefined,
): readonly string[] {
  const name = (uuid: string): string => state.get('nodes', uuid)?.name ?? uuid;
  const guest = live?.guests.find(({ uuid }) => uuid === instance.uuid);
  const full = (guest?.full_disks ?? []).map((index) => `disk/${index}`);
  const troubles: string[] = [];
  if (guest?.full_disks !== undefined)
    troubles.push(
      `stands still, since there is no room for ${full.join(' and ') || 'a disk'} on node ${name(instance.owner.node)}: ` +
        'it goes on by itself, with nothing lost, once there is',
    );
  for (const [index, uuid] of instance.disks.entries()) {
    const problem = live?.mirrors?.find(({ disk }) => disk === uuid)?.problem;
    const { nodes = [], in_sync = [], own_failed } = state.get('disks', uuid)?.mirror ?? {};
    if (own_failed)
      troubles.push(
        `has a copy of disk/${index} that has answered an error, on node ${name(instance.owner.node)}: ` +
          (in_sync.length > 1
            ? 'it is not started there again; a failover takes it to the other copy'
            : 'no other copy is up to date'),
      );
    const behind = nodes.find((node) => !in_sync.includes(node));
    if (problem === undefined || behind === undefined) continue;
    troubles.push(
      `has no second copy of disk/${index} that counts, since node ${name(behind)} could not write it (${problem}): ` +
        'it is brought up to date by itself once that can',
    );
  }
  return troubles;
}

/** What a second copy of the instance keeps failing with, by the report of its owner's node; null: none does. */
export function lastingProblem(
  { disks }: Pick<Instance, 'disks'>,
  mirrorOf: (disk: string) => DiskMirror | undefined,
  live: Pick<LiveNode, 'mirrors'> | undefined,
): string | null {
  const found = live?.mirrors?.find(({ disk, keeps_failing }) => {
    const mirror = disks.includes(disk) ? mirrorOf(disk) : undefined;
    return mirror?.in_sync.length === 1 && mirror.since === keeps_failing;
  });
  return found?.problem ?? null;
}
