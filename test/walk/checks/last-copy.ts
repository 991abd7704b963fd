/**
 * Checks that a copy with the model's data is left of every disk. It searches the storage by content, so it
 * does not matter where the cluster believes the disk to be, or which job is at work.
 */
import assert from 'node:assert/strict';
import type { OpInput } from '../../../src/config/model.ts';
import { sleep } from '../../cluster/support.ts';
import type { Cluster, View } from '../cluster.ts';
import { type Content, judgeLive } from '../content.ts';
import { headOf, sector_bytes } from '../guest.ts';
import type { Instance, Model } from '../model.ts';
import type { Site, Volume } from '../site.ts';

/** The parts of the walk that these checks need. The walk calls them, so they cannot import its class. */
interface Walk {
  readonly site: Site;
  readonly cluster: Cluster;
  readonly model: Model;
  readonly view: View;
}

/** A copy can move while the volumes are listed and read, so one search may miss it. */
const searches = 3;
/** A host that has answered for its copy just before it died causes deletions for this long. */
const race_ms = 2_000;

const keeping_ops = /^OP_INSTANCE_(MOVE|MOVE_DISK|MIGRATE|FAILOVER|REPLACE_DISKS)$/;
const restoring_ops = /^OP_(BACKUP_RESTORE|SNAPSHOT_ROLLBACK)$/;

/** Returns the instances that are watched while a fault interrupts the job. */
export function watchedDuring({ model }: Walk, op: OpInput): readonly Instance[] {
  const own = model.named(String(op['instance_name']));
  // The user has asked for the loss of the data that a restore overwrites, but of no other.
  if (restoring_ops.test(op.OP_ID)) {
    const overwritten = (each: Instance) =>
      [each.name, ...each.former_names].includes(String(op['instance_name']));
    return model.instances.filter((each) => !overwritten(each));
  }
  const is_conversion = op.OP_ID === 'OP_INSTANCE_SET_PARAMS' && 'disk_template' in op;
  return own && (is_conversion || keeping_ops.test(op.OP_ID)) ? [own] : [];
}

async function holds(site: Site, volume: Volume, content: Content): Promise<boolean> {
  const read = async (bytes?: number): Promise<Buffer> => (await site.read([volume], bytes))[0]!;
  try {
    const before = headOf(await read(2 * sector_bytes));
    const bytes = await read();
    if (content.bytes !== null) return bytes.equals(content.bytes) || content.other?.equals(bytes) === true;
    judgeLive(content, before, bytes, headOf(await read(2 * sector_bytes)), volume.path);
    return true;
  } catch {
    // The volume has other data, or has just been deleted.
    return false;
  }
}

/** @param dead A host whose volumes do not count. */
async function findCopy(walk: Walk, instance: Instance, at: number, dead?: string): Promise<Volume | null> {
  const { site, view } = walk;
  // A clone has the same data, but is no copy of this disk.
  const foreign = view.instance.flatMap((row) => (row.name === instance.name ? [] : row['disk.uuids']));
  const expected = view.instance.find(({ name }) => name === instance.name)?.['disk.uuids'][at] ?? '';
  for (let search = 0; search < searches; search += 1) {
    const candidates = (await site.volumes())
      .filter(({ kind, node }) => kind === 'disk' && node !== dead)
      .filter(({ name }) => !foreign.some((uuid) => name.includes(uuid)))
      .toSorted((a, b) => Number(b.name.includes(expected)) - Number(a.name.includes(expected)));
    for (const volume of candidates)
      if (await holds(site, volume, instance.disks[at]!.content)) return volume;
  }
  return null;
}

const disksOf = (instances: readonly Instance[]): readonly (readonly [Instance, number])[] =>
  instances.flatMap((instance) => instance.disks.map((_disk, at) => [instance, at] as const));

export async function checkLastCopies(walk: Walk, instances: readonly Instance[]): Promise<void> {
  for (const [instance, at] of disksOf(instances))
    assert.ok(await findCopy(walk, instance, at), `no copy of disk ${at} of ${instance.name} has its data`);
}

/**
 * A copy on a dead host is no reason to give up another one. Call this when the host has lost power, and call
 * the result before it returns. Each disk that had a copy elsewhere must then still have one.
 */
export async function watchLivingCopies(
  walk: Walk,
  instances: readonly Instance[],
  dead: string,
): Promise<() => Promise<void>> {
  const watched: (readonly [Instance, number, Volume])[] = [];
  if (instances.length > 0 && walk.site.has_local_files) {
    await sleep(race_ms);
    for (const disk of disksOf(instances)) {
      const copy = await findCopy(walk, ...disk, dead);
      if (copy !== null) watched.push([...disk, copy]);
    }
  }
  return async () => {
    for (const [instance, at, { name, path }] of watched) {
      if (await findCopy(walk, instance, at, dead)) continue;
      // A new disk that no instance has ever got was unfinished for all that the cluster knows.
      const rows = [...walk.view.instance, ...(await walk.cluster.rows('instance'))];
      assert.ok(
        !rows.some((row) => row['disk.uuids'].some((uuid) => name.includes(uuid))),
        `${path}, the last living copy of disk ${at} of ${instance.name}, was destroyed while ${dead} was off`,
      );
    }
  };
}
