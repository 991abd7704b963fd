/**
 * Implements the remote calls (verbs) on snapshots for the fake nodes of tests. A node has a snapshot's
 * volumes among its `disks`.
 */

import type { State } from '../../config/api.ts';
import { isOnSharedStorage } from '../../config/snapshots/snapshots.ts';
import { NodeCallError } from '../types.ts';
import type { snapshot_verbs } from '../verbs/snapshot-verbs.ts';

interface Node {
  readonly guests: ReadonlyMap<string, number>;
  readonly disks: Set<string>;
  readonly copied: Set<string>;
}

export function actOnSnapshot(
  state: State,
  nodes: ReadonlyMap<string, Node>,
  node: Node,
  verb: keyof typeof snapshot_verbs,
  args: Readonly<Record<string, unknown>>,
): unknown {
  const snapshot = state.get('snapshots', String(args.snapshot));
  const volumes = snapshot?.volumes.map(({ uuid }) => uuid) ?? [];
  const missingOn = (holder: Node | undefined): string | null => {
    const reached = snapshot && isOnSharedStorage(snapshot) ? [...nodes.values()] : [holder];
    return volumes.find((uuid) => !reached.some((each) => each?.disks.has(uuid))) ?? null;
  };
  if (args.from !== undefined && missingOn(nodes.get(String(args.from))) !== null)
    throw new NodeCallError('failed', `${String(args.from)} does not have the snapshot`);
  switch (verb) {
    case 'snapshot.method':
      return { method: 'copy' };
    case 'snapshot.find':
      return { missing: missingOn(node) };
    case 'snapshot.take':
    case 'snapshot.copy':
      for (const uuid of volumes) node.disks.add(uuid);
      return verb === 'snapshot.take' ? { consistency: 'crash', paused_ms: 1 } : null;
    case 'snapshot.restore':
    case 'instance.clone':
      if (node.guests.has(state.get('instances', String(args.instance))!.name))
        throw new Error('the disks of a running guest are overwritten');
      for (const uuid of args.disks as string[]) node.copied.add(uuid);
      return null;
  }
}

/** Simulates that a node which is up removes its stale snapshots. */
export function removeStaleSnapshots(state: State, nodes: ReadonlyMap<string, Node>, node: string): void {
  for (const snapshot of state.find('snapshots', `stale ${node}`)) {
    for (const each of isOnSharedStorage(snapshot) ? nodes.values() : [nodes.get(node)!])
      for (const { uuid } of snapshot.volumes) each.disks.delete(uuid);
    state.apply(state.index + 1, { type: 'snapshot-copy', time: 1, uuid: snapshot.uuid, node, status: null });
  }
}

/** The uuids of the volumes that this node may have when no job runs. */
export function snapshotVolumesOn(state: State, node: string): readonly string[] {
  return state
    .list('snapshots')
    .filter(({ copies }) => copies[node] === 'complete')
    .flatMap(({ volumes }) => volumes.map(({ uuid }) => uuid));
}
