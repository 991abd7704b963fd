/** The intentions that several opcodes share. Each adds its effects, and changes the supposed cluster. */
import type { StateView } from '../../config/api.ts';
import { isLocal } from '../../config/disk-templates.ts';
import type { Disk } from '../../config/model.ts';
import { snapshotsOf } from '../../config/snapshots/snapshots.ts';
import { counted } from '../../text/quantities.ts';
import { nodeName } from '../engine/node-step.ts';
import { needInstance } from '../opcodes/common/lookup.ts';
import type { PoolClaim, SizedDisk } from '../placement-types.ts';
import { claimsOn } from '../planning/pool-claims.ts';
import type { Intention, Preview } from './preview-types.ts';

type TypedDisk = SizedDisk & Pick<Disk, 'dev_type'>;

export const disksOf = (state: StateView, instance: string): readonly Disk[] =>
  needInstance(state, instance).disks.flatMap((uuid) => state.get('disks', uuid) ?? []);

export const spaceOf = (
  state: StateView,
  nodes: readonly string[],
  disks: readonly TypedDisk[],
): readonly PoolClaim[] => disks.flatMap((disk) => claimsOn(state, nodes, disk.dev_type, [disk]));

export const sizeText = (disks: readonly SizedDisk[]): string =>
  `${counted(disks.length, 'disk')} (${disks.reduce((sum, { size }) => sum + size, 0)} MiB)`;

export const nodesText = (state: StateView, nodes: readonly string[]): string =>
  nodes.map((node) => nodeName(state, node)).join(' and ');

/** Returns the nodes that have the disks of an instance. For shared disks, that is its primary node. */
export function holdersOf(state: StateView, instance: string): readonly string[] {
  return disksOf(state, instance)[0]?.mirror?.nodes ?? [needInstance(state, instance).owner.node];
}

/** @param is_live Whether a running guest migrates. Otherwise it is restarted. */
export const toMove =
  (uuid: string, to: string, is_live: boolean): Intention =>
  (preview) => {
    const { state } = preview.cluster;
    const { name, owner, admin_state, disk_template } = needInstance(state, uuid);
    const kind = admin_state !== 'up' ? 'reassign' : is_live ? 'migrate' : 'restart';
    const [source, target] = [nodeName(state, owner.node), nodeName(state, to)];
    const text = {
      migrate: `migrate instance ${name} from ${source} to ${target}`,
      restart: `stop instance ${name} on ${source} and restart it on ${target}`,
      reassign: `move the stopped instance ${name} from ${source} to ${target}`,
    }[kind];
    const disks = isLocal(disk_template) && to !== owner.node ? disksOf(state, uuid) : [];
    const snapshots = disks.length > 0 ? snapshotsOf(state, uuid) : [];
    const also = snapshots.length > 0 ? ` and ${counted(snapshots.length, 'snapshot')}` : '';
    const copies = disks.length > 0 ? `, with a copy of its ${sizeText(disks)}${also}` : '';
    const volumes = [...disks, ...snapshots.flatMap((each) => each.volumes)];
    preview.add({ kind, instance: name, to, text: text + copies, needs: spaceOf(state, [to], volumes) });
    if (disks.length > 0) deleteFormer(preview, name, disks, [owner.node]);
    for (const snapshot of snapshots) {
      const text = `delete the old copy of snapshot ${snapshot.name} of instance ${name} on ${source}`;
      preview.add({ kind: 'delete', instance: name, text });
    }
    preview.cluster.assign(uuid, to);
  };

/** There is no effect if the guest is already in the wanted state. A restart starts a stopped guest. */
export const toPower =
  (uuid: string, wanted: 'start' | 'stop' | 'restart'): Intention =>
  (preview) => {
    const { state, live } = preview.cluster;
    const { name, owner, admin_state } = needInstance(state, uuid);
    const runs = live(owner.node)?.guests.some((guest) => guest.uuid === uuid) ?? admin_state === 'up';
    const kind = wanted === 'restart' && !runs ? 'start' : wanted;
    if (runs === (kind !== 'start'))
      preview.add({
        kind,
        instance: name,
        text: `${kind} instance ${name} on ${nodeName(state, owner.node)}`,
      });
    preview.cluster.setRunning(uuid, wanted !== 'stop');
  };

/** Adds the deletion of disks whose data has been copied. */
export function deleteFormer(
  preview: Preview,
  instance: string,
  disks: readonly TypedDisk[],
  nodes: readonly string[],
): void {
  const { state } = preview.cluster;
  preview.add({
    kind: 'delete',
    instance,
    text: `delete the old copy of ${sizeText(disks)} of instance ${instance} on ${nodesText(state, nodes)}`,
    frees: spaceOf(state, nodes, disks),
  });
}

/** For data whose space is unknown or is used again at once. */
export const toDelete =
  (instance: string | null, ...texts: readonly string[]): Intention =>
  (preview) => {
    for (const text of texts) preview.add({ kind: 'delete', instance, text });
  };

export const toCreateDisks =
  (instance: string, disks: readonly TypedDisk[], nodes: readonly string[]): Intention =>
  (preview) => {
    const { state } = preview.cluster;
    if (disks.length === 0) return;
    const text = `create ${sizeText(disks)} for instance ${instance} on ${nodesText(state, nodes)}`;
    preview.add({ kind: 'create', instance, text, needs: spaceOf(state, nodes, disks) });
  };

export const toRemove =
  (uuid: string): Intention =>
  async (preview) => {
    const { state } = preview.cluster;
    const { name, forthcoming } = needInstance(state, uuid);
    if (forthcoming) return toDelete(name, `delete the reservation of instance ${name}`)(preview);
    await toPower(uuid, 'stop')(preview);
    const [disks, nodes] = [disksOf(state, uuid), holdersOf(state, uuid)];
    const data = disks.length > 0 ? ` with its ${sizeText(disks)} on ${nodesText(state, nodes)}` : '';
    const frees = spaceOf(state, nodes, disks);
    preview.add({ kind: 'delete', instance: name, text: `delete instance ${name}${data}`, frees });
    const snapshots = snapshotsOf(state, uuid).map(
      (each) => `delete snapshot ${each.name} of instance ${name}`,
    );
    return toDelete(name, ...snapshots)(preview);
  };

/** Runs the intentions one after the other. */
export const inTurn =
  (...intentions: readonly Intention[]): Intention =>
  async (preview) => {
    for (const intention of intentions) await intention(preview);
  };
