/**
 * Converts Ganeti's disks to Skein's disk records for an import in place, in which the data stays on its
 * volumes. This module does no I/O.
 */
import { isTakenInPlace, templateOf, usesDrbd, usesProviders } from '../config/disk-templates.ts';
import type { Node, Params } from '../config/model.ts';
import { fillDiskParams } from '../config/params.ts';
import type { TakenDisks } from './disks.ts';
import type { GanetiDisk, GanetiDocument, GanetiInstance } from './document.ts';
import type { Present } from './trial.ts';

type Place = Pick<TakenDisks['disks'][number], 'logical_id' | 'mirror'> & { readonly params?: Params };
export type Members = ReadonlyMap<string, Pick<Node, 'uuid' | 'name'>>;

/**
 * Two DRBD parameters have different names in Ganeti's disk objects. This maps them to the names used for the
 * cluster and groups.
 */
const disk_level_names: Readonly<Record<string, string>> = {
  'disabled-barriers': 'disk-barriers',
  'disable-meta-flush': 'meta-barriers',
};

export function staysInPlace({ disks }: GanetiDocument, instance: GanetiInstance): boolean {
  return instance.disks.some((uuid) => isTakenInPlace(disks[uuid]!.dev_type));
}

/** Returns only those parameters in `given` that Skein supports for the disk template. */
export function knownDiskParams(template: string, given: Params = {}, on_disk = false): Params {
  const { params = {}, any_params } = templateOf(template);
  const entries = Object.entries(given).map(([key, value]) => [disk_level_names[key] ?? key, value] as const);
  // metavg is dropped, because Ganeti's default is xenvg even if no such volume group exists. Each disk
  // records its own metadata volume group.
  const isKnown = (key: string): boolean =>
    key !== 'metavg' && (Object.hasOwn(params, key) || (on_disk && any_params === true));
  return Object.fromEntries(entries.filter(([key, value]) => value !== null && isKnown(key)));
}

/**
 * Returns the parameters to store on the disk itself: those that locate its data, and those that differ from
 * what it would inherit in Skein.
 */
function ownParams(
  document: GanetiDocument,
  present: Present,
  ganeti_node: string,
  node: string,
  disk: GanetiDisk,
): Params {
  const { dev_type } = disk;
  const { params = {}, fixed_params = [] } = templateOf(dev_type);
  const their_group = document.nodegroups[document.nodes[ganeti_node]!.group]!;
  const merged: Params = {
    ...params,
    ...('access' in params && { access: 'kernelspace' }),
    ...knownDiskParams(dev_type, document.cluster.diskparams[dev_type]),
    ...knownDiskParams(dev_type, their_group.diskparams[dev_type]),
    ...knownDiskParams(dev_type, disk.params, true),
  };
  const group = present.nodes.find(({ uuid }) => uuid === node)?.group;
  const inherited = fillDiskParams(
    present.cluster,
    present.groups.find(({ uuid }) => uuid === group),
    dev_type,
  );
  return Object.fromEntries(
    Object.entries(merged).filter(([key, value]) => fixed_params.includes(key) || value !== inherited[key]),
  );
}

function drbdPlace(
  document: GanetiDocument,
  members: Members,
  primary: string,
  disk: GanetiDisk,
): Place | string {
  const [node_a, node_b, port, minor_a, minor_b] = disk.logical_id;
  const theirs = [String(node_a), String(node_b)];
  if (
    typeof port !== 'number' ||
    typeof minor_a !== 'number' ||
    typeof minor_b !== 'number' ||
    !theirs.includes(primary)
  )
    return 'its logical_id does not have the primary node, a port and two minors';
  const absent = theirs.find((node) => !members.has(node));
  if (absent !== undefined)
    return `its node ${document.nodes[absent]?.name ?? absent} has not joined this cluster yet`;
  const [[vg, data] = [], [metavg, meta] = []] = disk.children.map(({ logical_id }) => logical_id);
  const volume = String(data).replace(/_data$/, '');
  if (
    typeof vg !== 'string' ||
    typeof metavg !== 'string' ||
    data !== `${volume}_data` ||
    meta !== `${volume}_meta`
  )
    return 'its volumes are not named NAME_data and NAME_meta; convert it to plain and back to drbd in Ganeti';
  const ours = theirs.map((node) => members.get(node)!.uuid);
  const owner = members.get(primary)!.uuid;
  return {
    // The last element, the DRBD secret, stays empty here. The job that takes the instance over fetches it
    // from Ganeti's master.
    logical_id: [...ours, port, minor_a, minor_b, ''],
    params: { vg, metavg, volume },
    mirror: {
      nodes: [owner, ...ours.filter((node) => node !== owner)],
      epoch: 1,
      since: 1,
      in_sync: [owner],
    },
  };
}

function singlePlace({ dev_type, logical_id, spindles }: GanetiDisk, volume_group: string): Place | string {
  const [first, second] = logical_id;
  if (typeof first !== 'string' || typeof second !== 'string')
    return 'its logical_id does not contain its location';
  const place = { logical_id: [first, second] };
  if (usesProviders(dev_type)) return { ...place, params: { provider: first } };
  if (templateOf(dev_type).pool !== 'volume-group') return place;
  return {
    ...place,
    params: { ...(first !== volume_group && { vg: first }), ...(spindles ? { spindles } : {}) },
  };
}

/**
 * Returns the instance's disks as Skein records them, or a message that says why they cannot be imported in
 * place.
 */
export function keepDisks(
  document: GanetiDocument,
  instance: GanetiInstance,
  members: Members,
  present: Present,
): TakenDisks | string {
  const theirs = instance.disks.map((uuid) => document.disks[uuid]!);
  const kinds = [...new Set(theirs.map(({ dev_type }) => dev_type))];
  if (kinds.length > 1)
    return `it mixes the disk templates ${kinds.join(' and ')}, but all disks of an instance must have the same one`;
  if (instance.forthcoming) return 'it is only a reservation, and has no volumes to take over';
  const primary = instance.primary_node ?? '';
  const node = members.get(primary);
  if (node === undefined) return 'its node has not joined this cluster yet';
  const disks: TakenDisks['disks'][number][] = [];
  for (const [at, disk] of theirs.entries()) {
    const { uuid, dev_type, size } = disk;
    const found = usesDrbd(dev_type)
      ? drbdPlace(document, members, primary, disk)
      : singlePlace(disk, present.cluster.volume_group_name ?? '');
    if (typeof found === 'string') return `disk ${at}: ${found}`;
    const { params: located, ...place } = found;
    const params = { ...ownParams(document, present, primary, node.uuid, disk), ...located };
    const own = {
      uuid,
      name: disk.name ?? null,
      dev_type,
      size,
      mode: disk.mode ?? 'rw',
      iv_name: `disk/${at}`,
    };
    disks.push({
      ...own,
      ...place,
      instance: instance.uuid,
      ...(Object.keys(params).length > 0 && { params }),
    });
  }
  return { disk_template: kinds[0]!, disks, bring: [], was_mirrored: false };
}
