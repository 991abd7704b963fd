/**
 * Stores the generation of a mirrored disk's logical volume in a tag, which LVM keeps on the physical volumes
 * and changes atomically. A generation is an ID and a rising number, by which a node notices that its replica
 * was replaced, for example by an earlier copy.
 */

import { readFile, realpath } from 'node:fs/promises';
import { basename } from 'node:path';
import { DriverError } from '../../types.ts';
import { generationText, nullIfAbsent, parseGeneration } from '../generations.ts';
import type { DiskSpec, Generation, Generations } from '../types.ts';
import type { Lvm } from './lvm-command.ts';
import { idOf, nameOf, pathOf, volumesOf } from './volume.ts';

const prefix = 'skein_generation+';
/** Positions in a block device's `stat` file. */
const [reads_done, sectors_written] = [0, 6];

const deviceOf = async (disk: DiskSpec): Promise<string> => basename(await realpath(pathOf(nameOf(disk))));

async function countersOf(device: string): Promise<readonly string[]> {
  return (await readFile(`/sys/class/block/${device}/stat`, 'utf8')).trim().split(/\s+/);
}

/**
 * Returns the highest generation among the tags. A volume can have two tags if a command that had timed out
 * took effect later.
 */
function newest(tags: readonly string[]): Generation | null {
  const all = tags.flatMap((tag) => parseGeneration(tag.slice(prefix.length)) ?? []);
  return all.sort((a, b) => b.number - a.number)[0] ?? null;
}

export function createGenerationTags(lvm: Lvm): Generations {
  async function tagsOf(disk: DiskSpec): Promise<readonly string[] | undefined> {
    const { group, name } = nameOf(disk);
    return (await volumesOf(lvm, group)).get(name)?.tags.filter((tag) => tag.startsWith(prefix));
  }
  return {
    async read(disk) {
      const tags = await tagsOf(disk).catch(nullIfAbsent);
      return tags ? newest(tags) : 'missing';
    },
    async update(disk, next) {
      const tags = await tagsOf(disk);
      if (tags === undefined) throw new DriverError('not-found', `${pathOf(nameOf(disk))} does not exist`);
      const generation = next(newest(tags));
      const changes = [
        ...tags.flatMap((tag) => ['--deltag', tag]),
        '--addtag',
        prefix + generationText(generation),
      ];
      // Without `--autobackup n`, each change would add a file to /etc/lvm/archive.
      await lvm.change('lvchange', '--autobackup', 'n', ...changes, idOf(nameOf(disk)));
      return generation;
    },
    async activity(disk) {
      const device = await deviceOf(disk);
      return `${device} ${(await countersOf(device))[sectors_written]}`;
    },
    async watchWrites(disk) {
      const device = await deviceOf(disk);
      const before = await countersOf(device);
      return async () => {
        const now = await countersOf(device);
        // An administrator can turn the counters off. A counted read shows that they work.
        const is_counting = now[reads_done] !== before[reads_done];
        const is_same = (await deviceOf(disk)) === device && now[sectors_written] === before[sectors_written];
        return is_counting && is_same;
      };
    },
    // LVM does not remove an open volume, so one that has vanished with its group returns with it.
    fateOf: async (disk) => ((await tagsOf(disk).catch(nullIfAbsent)) === null ? 'unmounted' : 'unknown'),
    hide: () => Promise.resolve(),
  };
}
