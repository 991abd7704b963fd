/**
 * Checks that no instance, snapshot, image, volume, backup file or QEMU process exists that the walk's model
 * does not have.
 */
import assert from 'node:assert/strict';
import type { Volume } from '../site.ts';
import type { Walk } from '../walk.ts';
import { strayBackupFiles } from './backups.ts';
import { isStoredAs, storedCopies } from './copies.ts';

export function checkInventory({ model, view }: Walk): void {
  const names = (all: readonly { readonly name: string }[]): string[] => all.map(({ name }) => name).sort();
  assert.deepEqual(names(view.instance), names(model.instances), 'the instances');
  assert.deepEqual(
    names(view.snapshot),
    names(model.instances.flatMap((each) => each.snapshots)),
    'the snapshots',
  );
  assert.deepEqual(names(view.image), [...model.images].sort(), 'the images');
  assert.equal(view.firewall[0]?.allow.join() ?? null, model.firewall_rule, 'the security group');
}

function belongsToDisk({ view }: Walk, { kind, name, node }: Volume): boolean {
  const places = [
    ...view.instance.flatMap((row) =>
      row['disk.uuids'].map((uuid) => ({ uuid, nodes: [row.pnode, ...row.snodes] })),
    ),
    ...view.disk.filter(({ detached }) => detached).map((row) => ({ uuid: row.uuid, nodes: [row.node] })),
  ];
  return (
    (kind === 'disk' || kind === 'metadata') &&
    places.some(({ uuid, nodes }) => name.includes(uuid) && (node === null || nodes.includes(node)))
  );
}

/** Checks for stray volumes, backup files and QEMU processes. Returns all volumes. */
export async function checkLeftovers(walk: Walk): Promise<readonly Volume[]> {
  const [all, guests] = await Promise.all([walk.site.volumes(), walk.site.guests()]);
  const copies = storedCopies(walk);
  const stray = all
    .filter((volume) => !belongsToDisk(walk, volume) && !copies.some((copy) => isStoredAs(copy, volume)))
    .map(({ path, node }) => `${path} on ${node ?? 'shared storage'}`);
  assert.deepEqual([...stray, ...strayBackupFiles(walk)], [], 'these are left over');
  const expected = walk.model.running.map((instance) => `${instance.name} on ${walk.row(instance).pnode}`);
  assert.deepEqual(guests.toSorted(), expected.sort(), 'the QEMU processes');
  return all;
}
