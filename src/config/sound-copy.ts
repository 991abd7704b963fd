/** Mirrored disks whose owner's copy has failed: where the better one is (docs/mirror.md, "The guest's own copy fails"). Pure. */
import type { StateView } from './api.ts';
import type { Disk, Instance, Node } from './model.ts';

/**
 * The node that has all of a disk whose owner's copy may not; null: there is none, or it was marked offline, which gives up
 * what it has.
 */
export function soundNode(
  { disks, owner }: Pick<Instance, 'disks' | 'owner'>,
  diskOf: (uuid: string) => Pick<Disk, 'mirror'> | undefined,
  nodeOf: (uuid: string) => Node | undefined,
): Node | null {
  for (const uuid of disks) {
    const mirror = diskOf(uuid)?.mirror;
    if (mirror?.own_failed !== true) continue;
    const node = nodeOf(mirror.in_sync.find((one) => one !== owner.node) ?? '');
    if (node?.offline === false) return node;
  }
  return null;
}

/** {@link soundNode}, by a state or a draft of one. */
export function soundNodeIn(state: Pick<StateView, 'get'>, instance: Instance): Node | null {
  return soundNode(
    instance,
    (uuid) => state.get('disks', uuid),
    (uuid) => state.get('nodes', uuid),
  );
}
