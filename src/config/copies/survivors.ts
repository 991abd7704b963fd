/** Lists the current copies of disks from the replicated state, for the rule in rule.ts. */

import { isShared, usesProviders } from '../disk-templates.ts';
import { currentNodes, recordedGeneration } from '../disks/generations.ts';
import { volumeSpec } from '../disks/volume.ts';
import type { Disk, Instance } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { type Copy, type Refusal, refusal, type Survivor } from './rule.ts';

export type Reader = Pick<TableReader, 'get'>;

export const nodeName = (state: Reader, node: string): string => state.get('nodes', node)?.name ?? node;

export const disksOf = (state: Reader, { disks }: Pick<Instance, 'disks'>): readonly Disk[] =>
  disks.flatMap((uuid) => state.get('disks', uuid) ?? []);

export const copyOf = (state: Reader, disk: string, node: string): Copy => ({
  id: disk,
  node,
  generation: recordedGeneration(state, disk, node)?.number ?? 0,
});

/** Names a disk in messages. */
export function diskText(state: Reader, { uuid, name, iv_name, instance }: Disk): string {
  const owner = state.get('instances', instance);
  return owner === undefined ? `disk ${name ?? uuid}` : `${iv_name} of ${owner.name}`;
}

export function survivorOn(state: Reader, disk: Disk, node: string, defect: Refusal | null): Survivor {
  const instance = state.get('instances', disk.instance);
  const index = Math.max(0, instance?.disks.indexOf(disk.uuid) ?? 0);
  return {
    ...copyOf(state, disk.uuid, node),
    text: `${diskText(state, disk)} on node ${nodeName(state, node)}`,
    place: { kind: 'volume', template: disk.dev_type, spec: volumeSpec(disk, instance?.name ?? '', index) },
    defect,
  };
}

/**
 * Returns the copies of a disk that the state takes for current, each with its recorded failure.
 * @param asker The node that wants the proof. It can look at shared storage itself.
 */
export function currentCopies(state: Reader, disk: Disk, asker: string): readonly Survivor[] {
  const owner = state.get('instances', disk.instance)?.owner.node ?? disk.detached?.node ?? asker;
  const { mirror, dev_type } = disk;
  if (mirror === undefined) {
    // A storage provider attaches a volume to look at it, which only the owner may do.
    const nodes = isShared(dev_type) && !usesProviders(dev_type) ? new Set([asker, owner]) : [owner];
    return [...nodes].map((node) => survivorOn(state, disk, node, null));
  }
  const failure = refusal(`${diskText(state, disk)} has failed on node ${nodeName(state, owner)}`);
  return currentNodes(mirror).map((node) =>
    survivorOn(state, disk, node, node === owner && mirror.own_failed ? failure : null),
  );
}
