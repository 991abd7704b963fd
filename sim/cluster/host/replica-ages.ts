/**
 * The generations of one host's mirrored replicas, which are counters stored with them to detect outdated
 * copies. Also tracks which replicas were replaced by an earlier copy or removed. A later write does not make
 * such a replica current again. Only a copy of the whole disk does.
 */
import type { DiskSpec, Generation, Generations } from '../../../src/drivers/storage/types.ts';
import { DriverError } from '../../../src/drivers/types.ts';
import type { MirrorStore } from './mirror.ts';
import type { SimProcess } from './sim-process.ts';

export const replica_changes = ['save', 'roll-back', 'swap', 'remove', 'bring-back'] as const;
export type ReplicaChange = (typeof replica_changes)[number];

export class ReplicaAges {
  readonly generations = new Map<string, Generation>();
  /** The replicas that lack data, whatever their content in the store says. */
  readonly spoiled = new Set<string>();
  readonly missing = new Set<string>();
  readonly saved = new Map<string, Generation>();
  /**
   * What a replica was before it was replaced by another copy, so that it can be brought back. It is dropped
   * when the agent stores another generation.
   */
  readonly originals = new Map<
    string,
    { readonly generation: Generation; readonly file: object | undefined }
  >();

  forget(disk: string): void {
    for (const each of [this.generations, this.spoiled, this.missing, this.saved, this.originals])
      each.delete(disk);
  }
}

/** Does what an administrator might do to a replica while no process has it open. */
export function changeReplica({ ages, files }: MirrorStore, disk: string, change: ReplicaChange): void {
  const [generation, original] = [ages.generations.get(disk), ages.originals.get(disk)];
  if (generation === undefined) return;
  if (change === 'save') ages.saved.set(disk, generation);
  else if (change === 'remove') ages.missing.add(disk);
  else if (change === 'bring-back') {
    ages.missing.delete(disk);
    if (original === undefined) return;
    ages.generations.set(disk, original.generation);
    if (original.file === undefined) files.delete(disk);
    else files.set(disk, original.file);
    ages.spoiled.delete(disk);
    ages.originals.delete(disk);
  } else {
    const other = change === 'swap' ? { id: 'another', number: generation.number + 1 } : ages.saved.get(disk);
    if (other === undefined || ages.spoiled.has(disk)) return;
    ages.originals.set(disk, { generation, file: files.get(disk) });
    ages.generations.set(disk, other);
    ages.spoiled.add(disk);
    files.set(disk, {});
  }
}

export function simGenerations(
  proc: SimProcess,
  { ages, copies }: MirrorStore,
  exists: (disk: DiskSpec) => boolean,
): Generations {
  function need(disk: DiskSpec): string {
    if (!exists(disk)) throw new DriverError('not-found', `the replica of ${disk.uuid} does not exist`);
    return disk.uuid;
  }
  return {
    read: (disk) =>
      proc.answer(1, () => (exists(disk) ? (ages.generations.get(disk.uuid) ?? null) : 'missing')),
    async update(disk, next) {
      const stored = await proc.answer(5, () => {
        const generation = next(ages.generations.get(need(disk)) ?? null);
        ages.generations.set(disk.uuid, generation);
        ages.originals.delete(disk.uuid);
        return generation;
      });
      await proc.sleep(5);
      return stored;
    },
    // Returns a value that changes when the replica is written. It does not reflect a replacement by the
    // administrator, so the checks before each use of the replica have to detect that.
    activity: async (disk) => String(copies.get(need(disk))),
    async watchWrites(disk) {
      const before = copies.get(need(disk)) ?? 0;
      return async () => (copies.get(need(disk)) ?? 0) === before;
    },
    fateOf: async (disk) => (ages.missing.has(disk.uuid) ? 'unmounted' : 'unknown'),
    hide: async () => undefined,
  };
}
