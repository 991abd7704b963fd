/** Describes the deletion of a volume on one host from the replicated state, for the rule in rule.ts. */

import { isShared } from '../disk-templates.ts';
import { isKeptOn } from '../disks/kept-replicas.ts';
import type { volumeSpec } from '../disks/volume.ts';
import type { Disk, Instance, Snapshot } from '../model.ts';
import { nodesWith } from '../snapshots/snapshots.ts';
import type { TableReader } from '../store/table-reader.ts';
import { formerRecordOf } from './former-disks.ts';
import { type Basis, type Loss, refusal, type Survivor } from './rule.ts';
import { copyOf, currentCopies, disksOf, nodeName, survivorOn } from './survivors.ts';

type Reader = Pick<TableReader, 'get' | 'find' | 'list'>;
type Volume = Pick<ReturnType<typeof volumeSpec>, 'uuid' | 'logical_id' | 'index' | 'instance_name'>;

/**
 * Why a job wants the volume deleted.
 *
 * - `removal`: it removes the disk at the user's request, or rolls back its creation.
 * - `abandoned-move`: it rolls back a move or a migration to this host.
 * - `unused`: it has no claim to a volume that the state still uses here.
 */
export type Purpose = 'removal' | 'abandoned-move' | 'unused';

const in_use: Basis = { kind: 'survivors', parts: [[]] };

/** Whether the state itself relies on the copy, so that no proof could permit its loss. */
export const isInUse = ({ basis }: Loss): boolean => basis === in_use;

/** Whether the state has this disk, attached or detached, or another disk with the same path. */
export function isKnownDisk(
  state: Pick<TableReader, 'get' | 'find'>,
  { uuid, logical_id }: Pick<Volume, 'uuid' | 'logical_id'>,
): boolean {
  return state.get('disks', uuid) !== undefined || state.find('disks', `path ${logical_id[1]}`).length > 0;
}

/** Whether a job is creating the disk on the node. It creates a replica before it records the replica. */
export function isBeingCreated(state: Reader, disk: string, node: string): boolean {
  return state
    .list('steps')
    .some((step) => step.node === node && step.verb === 'disk.create' && Object(step.args).disk === disk);
}

/** Whether the job that holds the instance is removing it. */
function isBeingRemoved(state: Reader, { name, uuid }: Instance): boolean {
  const own = [`instance/${name}`, `instance/${uuid}`];
  return state
    .find('jobs', 'open')
    .filter(({ locks }) => locks.some((lock) => own.includes(lock.name)))
    .flatMap(({ ops }) => ops.filter(({ status }) => status === 'running' || status === 'canceling'))
    .some(({ input }) => input.OP_ID === 'OP_INSTANCE_REMOVE');
}

const isFilling = (mirror: Disk['mirror']): boolean =>
  mirror !== undefined && mirror.in_sync.length < mirror.nodes.length;

/** All disks are needed, because a guest could not be recovered from only some of them. */
function survivorsAmong(state: Reader, disks: readonly Disk[], node: string): Basis {
  // Only the user removes the last successor.
  if (disks.length === 0) return { kind: 'asked' };
  return { kind: 'survivors', parts: disks.map((disk) => currentCopies(state, disk, node)) };
}

function basisOfKnown(state: Reader, disk: Disk, node: string, purpose: Purpose): Basis {
  const instance = state.get('instances', disk.instance);
  const here: Basis = purpose === 'removal' ? { kind: 'asked' } : in_use;
  const all = instance === undefined ? [disk] : [...new Set([disk, ...disksOf(state, instance)])];
  const { mirror } = disk;
  if (mirror !== undefined) {
    if (mirror.nodes.includes(node)) return here;
    if (isKeptOn(mirror, node)) return in_use;
    if (!mirror.stale?.includes(node))
      return isBeingCreated(state, disk.uuid, node) ? here : { kind: 'empty' };
    return instance && isBeingRemoved(state, instance) ? { kind: 'asked' } : survivorsAmong(state, all, node);
  }
  if (isShared(disk.dev_type) || (instance?.owner.node ?? disk.detached?.node ?? node) === node) return here;
  if (instance?.migration?.node === node && purpose !== 'abandoned-move') return in_use;
  return survivorsAmong(state, all, node);
}

export function lossOfVolume(state: Reader, node: string, volume: Volume, purpose: Purpose): Loss {
  const disk = state.get('disks', volume.uuid);
  const former = formerRecordOf(state, volume.uuid, node);
  const instance = state.get('instances', disk?.instance ?? former?.instance ?? '');
  const basisOfUnknown = (): Basis => {
    if (isKnownDisk(state, volume) && purpose !== 'removal') return in_use;
    if (former === undefined) return { kind: 'empty' };
    const successors = new Set([...former.successors, ...(instance?.disks ?? [])]);
    const disks = disksOf(state, { disks: [...successors] });
    const was_secondary = former.disks[0]!.mirror !== undefined && node !== instance?.owner.node;
    const unfilled = disks.find(({ uuid, mirror }) => former.successors.includes(uuid) && isFilling(mirror));
    if (!was_secondary || unfilled === undefined) return survivorsAmong(state, disks, node);
    const defect = refusal(
      `node ${nodeName(state, node)} keeps the former replica until the new one is in sync`,
    );
    return { kind: 'survivors', parts: [[survivorOn(state, unfilled, node, defect)]] };
  };
  const name = instance?.name ?? volume.instance_name;
  const way_back = `if that copy is lost for good, continue from this one: skein instance failover --from-kept-replica -n ${nodeName(state, node)} ${name}`;
  return {
    copy: { ...copyOf(state, volume.uuid, node), generation: disk?.mirror?.since ?? 0 },
    text: `the former ${name === '' ? `volume ${volume.logical_id[1]}` : `disk/${volume.index} of ${name}`} on node ${nodeName(state, node)}`,
    instance: instance?.uuid ?? '',
    owner_epoch: instance?.owner.epoch ?? 0,
    basis: disk === undefined ? basisOfUnknown() : basisOfKnown(state, disk, node, purpose),
    remedy: former && instance ? way_back : 'it is deleted when that copy has been checked',
  };
}

/** A copy that the state lists as complete is never deleted, and a stale one only beside a complete one. */
export function lossOfSnapshotCopy(
  state: Pick<Reader, 'get'>,
  node: string,
  { uuid, name, instance }: Snapshot,
): Loss {
  const snapshot = state.get('snapshots', uuid);
  const survivor = (holder: string): Survivor => ({
    id: uuid,
    node: holder,
    generation: 0,
    text: `its copy on node ${nodeName(state, holder)}`,
    place: { kind: 'snapshot' },
    defect: null,
  });
  const basis = (): Basis => {
    const status = snapshot?.copies[node];
    if (status === 'complete') return in_use;
    if (snapshot === undefined || snapshot.status === 'removing') return { kind: 'asked' };
    if (status !== 'stale' || snapshot.status === 'creating') return { kind: 'empty' };
    return { kind: 'survivors', parts: [nodesWith(snapshot, 'complete').map(survivor)] };
  };
  return {
    copy: { id: uuid, node, generation: 0 },
    text: `snapshot ${name} on node ${nodeName(state, node)}`,
    instance,
    owner_epoch: state.get('instances', instance)?.owner.epoch ?? 0,
    basis: basis(),
    remedy: 'it is deleted when that copy has been checked',
  };
}
