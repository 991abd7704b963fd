/**
 * Checks the contents of a new snapshot, clone, export or backup, and checks that the earlier ones are
 * unchanged.
 */
import assert from 'node:assert/strict';
import { assertOneInstant, type Content, judgeCopy, judgeStill } from '../content.ts';
import { headOf } from '../guest.ts';
import type { Disk, Instance } from '../model.ts';
import type { Volume } from '../site.ts';
import type { Walk } from '../walk.ts';
import { checkInstance } from './disks.ts';

/** An instance as it was before a job copied it. */
export interface Source {
  readonly instance: Instance;
  readonly disks: readonly (Readonly<Disk> & { readonly disk: Disk })[];
}

export function sourceOf(instance: Instance, disks: readonly Disk[] = instance.disks): Source {
  return { instance, disks: disks.map((disk) => ({ ...disk, disk })) };
}

/**
 * Checks a new copy of an instance's disks, and returns its contents for the model.
 * @param copy The data of each disk of the source, in the same order.
 */
export async function judgeNewCopy(
  walk: Walk,
  { instance, disks }: Source,
  copy: readonly Buffer[],
  what: string,
): Promise<readonly Content[]> {
  assert.equal(copy.length, disks.length, `the number of disks in ${what}`);
  await checkInstance(walk, instance);
  const contents = disks.map(({ content, disk }, at) =>
    // A disk whose removal is deferred to the next start is no longer checked, so only the other disks limit
    // the instant of its copy.
    instance.disks.includes(disk)
      ? judgeCopy(content, copy[at]!, disk.content, `disk ${at} of ${what}`)
      : judgeStill(content, copy[at]!, `disk ${at} of ${what}`),
  );
  assertOneInstant(
    contents.filter((_, at) => disks[at]!.content.bytes === null && !disks[at]!.is_idle),
    what,
  );
  return contents;
}

/**
 * Checks new volumes against their source. Their names do not say which disk each holds, so they are matched
 * by content. A later rollback or import checks the order.
 */
export async function judgeNewVolumes(
  walk: Walk,
  source: Source,
  volumes: readonly Volume[],
  what: string,
): Promise<readonly { readonly disk: Disk; readonly volume: string; readonly content: Content }[]> {
  assert.equal(volumes.length, source.disks.length, `the number of volumes in ${what}`);
  const left = (await walk.site.read(volumes)).map((bytes, at) => ({ bytes, name: volumes[at]!.name }));
  const ordered = source.disks.map(({ content: { base, head } }) => {
    const likeness = ({ bytes }: (typeof left)[number]): number =>
      Number(bytes.length === base.length) +
      Number(bytes[0] === base[0]) +
      Number(headOf(bytes).boots[0]?.salt === head.boots[0]?.salt);
    return left.sort((a, b) => likeness(b) - likeness(a)).shift()!;
  });
  const copy = ordered.map(({ bytes }) => bytes);
  const contents = await judgeNewCopy(walk, source, copy, what);
  return source.disks.map(({ disk }, at) => ({ disk, volume: ordered[at]!.name, content: contents[at]! }));
}

export interface StoredCopy extends Pick<Volume, 'node' | 'name' | 'kind'> {
  readonly content: Content;
  readonly what: string;
}

/** The volumes that the snapshots and exports of the model must have. */
export function storedCopies(walk: Walk): readonly StoredCopy[] {
  const snapshots = walk.model.instances.flatMap((instance) =>
    instance.snapshots.flatMap(({ name, parts }) => {
      const row = walk.view.snapshot.find((each) => each.instance === instance.name && each.name === name);
      const what = `snapshot ${name} of ${instance.name}`;
      assert.ok(row, `${what} is gone`);
      return (row.nodes.length > 0 ? row.nodes : [null]).flatMap((node) =>
        parts.map(({ volume, content }) => ({
          node,
          name: volume,
          kind: 'snapshot' as const,
          content,
          what,
        })),
      );
    }),
  );
  const exports = walk.model.exports.flatMap(({ node, name, parts }) =>
    parts.map(({ volume, content }) => ({
      node,
      name: volume,
      kind: 'export' as const,
      content,
      what: `the export of ${name}`,
    })),
  );
  return [...snapshots, ...exports];
}

export const isStoredAs = (copy: StoredCopy, volume: Volume): boolean =>
  copy.node === volume.node && copy.name === volume.name && copy.kind === volume.kind;

export async function checkStoredCopies(walk: Walk, all: readonly Volume[]): Promise<void> {
  const copies = storedCopies(walk);
  const volumes = copies.map(
    (copy) =>
      all.find((volume) => isStoredAs(copy, volume)) ??
      assert.fail(`${copy.what} has lost its volume ${copy.name} on ${copy.node}`),
  );
  for (const [at, bytes] of (await walk.site.read(volumes)).entries())
    judgeStill(
      copies[at]!.content,
      bytes,
      `${copies[at]!.what} (${copies[at]!.name} on ${copies[at]!.node})`,
    );
}
