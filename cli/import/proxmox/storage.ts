/** Finds a guest's volumes in the storages of a Proxmox node, without changing anything. */

import { isIPv6 } from 'node:net';
import { filledLines } from '../../../src/text/decode.ts';
import { isWithin, ownFile } from '../image-chain.ts';
import { type Argv, ImportError } from '../types.ts';
import { jsonObject, type ProxmoxNode } from './cluster-files.ts';
import { invalid, isOn, optionsOf, parseSections, type Section } from './config.ts';
import { type Drive, formatOf, ownVolume, storageOf, type Volume } from './drives.ts';
import { imageAt, type Located, passedThrough } from './guest.ts';

type Locator = (node: ProxmoxNode, storage: Section, drive: Drive, volume: Volume) => Promise<Located>;

/** Proxmox has this storage even if `storage.cfg` does not list it. */
const default_storage = 'dir: local\n\tpath /var/lib/vz\n';

export function findStorage(storage_cfg: string, drive: Drive): Section {
  const id = storageOf(drive);
  const storage = parseSections(default_storage + storage_cfg).findLast((each) => each.id === id);
  if (storage === undefined) throw new ImportError(`the storage ${id} is not in /etc/pve/storage.cfg`);
  // Such a storage is not mounted, so its directory may show old files.
  if (isOn(storage.settings, 'disable')) throw new ImportError(`the storage ${id} is disabled`);
  return storage;
}

/** Whether a volume's name means the same data on all nodes. */
export function isShared({ type, settings }: Section): boolean {
  return !['dir', 'btrfs', 'lvm', 'lvmthin', 'zfspool'].includes(type) || isOn(settings, 'shared');
}

/** Returns a setting that no program can take for an option. */
function nameIn({ id, settings }: Section, key: string, fallback = ''): string {
  const value = settings.get(key) ?? fallback;
  if (/^\w[\w.+:/-]*$/.test(value) && !value.includes('..')) return value;
  throw invalid(`the ${key} of the storage ${id}`, value, 'a name');
}

const inDirectory: Locator = async (node, { type, id, settings }, drive, { vmid, name, base }) => {
  const top = settings.get('path') ?? `/mnt/pve/${id}`;
  const below = optionsOf(settings, 'content-dirs', '').get('images') ?? 'images';
  const images = (await node.host.run(['readlink', '-m', '--', `${top}/${below}`])).trimEnd();
  const file = type === 'btrfs' ? name.replace(/\.raw$/, '/disk.raw') : name;
  const own = [vmid, base ?? vmid].map((each) => `${images}/${each}`);
  return imageAt(node, drive, `${images}/${vmid}/${file}`, (path) => isWithin(path, own));
};

const inZfs: Locator = (node, storage, drive, { name }) => {
  checkRaw(drive);
  return imageAt(node, drive, `${node.root}/dev/zvol/${nameIn(storage, 'pool')}/${name}`, () => true);
};

function checkRaw(drive: Drive): void {
  if (formatOf(drive) !== 'raw') throw invalid('its format', formatOf(drive), 'raw on this storage');
}

interface LogicalVolume {
  /** `GROUP/NAME` */
  readonly id: string;
  readonly size_bytes: number;
  readonly is_active: boolean;
}

async function logicalVolumes({ host }: ProxmoxNode, group: string): Promise<readonly LogicalVolume[]> {
  const text = await host.run([
    'lvs',
    '--noheadings',
    '--nosuffix',
    '--units=b',
    '--separator=:',
    '--options=lv_name,lv_size,lv_attr',
    group,
  ]);
  return filledLines(text).map(({ line }) => {
    const [name, size, attributes] = line.trim().split(':');
    return { id: `${group}/${name}`, size_bytes: Number(size), is_active: attributes?.[4] === 'a' };
  });
}

async function deviceOf({ host, root }: ProxmoxNode, { id, size_bytes }: LogicalVolume): Promise<string> {
  const device = await ownFile(host, `${root}/dev/${id}`, () => true);
  if (device.size_bytes === size_bytes) return device.path;
  // This happens on shared storage, after another node has resized the volume.
  throw new ImportError(
    `the device of the volume ${id} has an outdated size`,
    `lvchange --refresh ${id} on the source`,
  );
}

const inLvm: Locator = async (node, storage, drive, { name }) => {
  const group = nameIn(storage, 'vgname');
  const all = await logicalVolumes(node, group);
  const top = all.find(({ id }) => id === `${group}/${name}`);
  if (top === undefined) throw new ImportError(`the logical volume ${group}/${name} does not exist`);
  const path = `${node.root}/dev/${top.id}`;
  // Since Proxmox VE 9, a volume may be a qcow2 image that has its snapshots as backing volumes.
  const format = formatOf(drive) === 'qcow2' ? 'qcow2' : 'raw';
  const snapshot_prefix = `${group}/snap_${name.replace(/\.qcow2$/, '')}_`;
  const chain = [top, ...all.filter(({ id }) => format === 'qcow2' && id.startsWith(snapshot_prefix))];
  const activations = chain
    .filter(({ is_active }) => !is_active)
    .map(({ id }) => ({ argv: ['lvchange', '-aey', '-K', id], undo: ['lvchange', '-an', id] }));
  if (activations.length > 0) {
    // The header cannot be read yet. This content serves only for planning, until the next description.
    const size_bytes = (format === 'qcow2' && drive.size_bytes) || top.size_bytes;
    const file = { path, size_bytes: top.size_bytes, stamp: null };
    return { activations, content: { kind: 'chain', size_bytes, layers: [{ format, file }] } };
  }
  const devices: string[] = [];
  for (const volume of chain) devices.push(await deviceOf(node, volume));
  return imageAt(node, drive, path, (resolved) => devices.includes(resolved));
};

async function cephOptions({ host, root }: ProxmoxNode, storage: Section): Promise<Argv> {
  const own = `${root}/etc/pve/priv/ceph/${storage.id}`;
  const monitors = storage.settings
    .get('monhost')
    ?.split(/[\s,;]+/)
    .map((each) => (isIPv6(each) ? `[${each}]` : each));
  const conf = await host.file(monitors === undefined ? `${root}/etc/pve/ceph.conf` : `${own}.conf`);
  const keyring = await host.file(`${own}.keyring`);
  return [
    ...(conf === null ? [] : [`--conf=${conf.path}`]),
    ...(monitors === undefined ? [] : [`--mon_host=${monitors.join(',')}`]),
    `--id=${nameIn(storage, 'username', 'admin')}`,
    ...(keyring === null ? [] : [`--keyring=${keyring.path}`]),
    `--auth_client_required=${keyring === null ? 'none' : 'cephx'}`,
  ];
}

/** The export also serves storages with `krbd`, so no device has to be mapped. */
const inCeph: Locator = async (node, storage, drive, { name }) => {
  checkRaw(drive);
  // A file's name may have an @, which would choose a snapshot.
  if (name.includes('@')) throw invalid('its name', name, 'the name of a Ceph image');
  const rbd = ['rbd', ...(await cephOptions(node, storage))];
  const namespace = storage.settings.has('namespace') ? [nameIn(storage, 'namespace')] : [];
  const image = [nameIn(storage, 'pool', 'rbd'), ...namespace, name].join('/');
  const info = await node.host.run([...rbd, 'info', '--format=json', image]);
  const { size } = jsonObject<{ size: unknown }>('the output of rbd info', info);
  if (typeof size !== 'number') throw new ImportError(`rbd info gives no size for ${image}`);
  return {
    content: { kind: 'program', size_bytes: size, argv: [...rbd, 'export', '--no-progress', image, '-'] },
  };
};

const locators = new Map<string, Locator>([
  ...['dir', 'nfs', 'cifs', 'glusterfs', 'btrfs'].map((type) => [type, inDirectory] as const),
  ['lvm', inLvm],
  ['lvmthin', inLvm],
  ['zfspool', inZfs],
  ['rbd', inCeph],
]);

export async function locateVolume(
  node: ProxmoxNode,
  storage: Section,
  drive: Drive,
  vmid: string,
): Promise<Located> {
  const locate = locators.get(storage.type);
  if (locate !== undefined) return locate(node, storage, drive, ownVolume(drive, vmid));
  // The owner of an iSCSI LUN, or of a volume of another vendor's plugin, is not known.
  const path = (await node.host.run(['pvesm', 'path', drive.file])).trim();
  if (path.startsWith('/')) return passedThrough(node, drive, path);
  throw new ImportError(
    `the storage ${storage.id} has the type ${storage.type}, which cannot be read directly`,
    `make a backup with vzdump ${vmid}, and import that`,
  );
}
