/** Finds the disks of a guest, and makes sure that its .vmx file names their newest state. */

import { posix } from 'node:path';
import { isWithin } from '../image-chain.ts';
import {
  type DiskContent,
  ImportError,
  type SourceFile,
  type SourceHost,
  type SourceRequest,
} from '../types.ts';
import { type GuestFiles, namesIn, readSettings } from './guest-files.ts';
import { locate, posixName } from './paths.ts';
import { quoted, Settings } from './settings.ts';
import { contentOf, regularFile, type VmdkImage, vmdkImages } from './vmdk-chain.ts';
import { parseVmdk, type VmdkText, vmdk_head_bytes } from './vmdk-text.ts';
import type { VmxDisk } from './vmx-devices.ts';

type IsOwn = (file: SourceFile) => boolean;

const data_file = /-(flat|delta|sesparse|ctk|rdmp?|digest|[sf]\d{3,4})\.vmdk$/i;
const delta_descriptor = /-\d{6}\.vmdk$/i;
const isDescriptor = (name: string): boolean => /\.vmdk$/i.test(name) && !data_file.test(name);
const baseName = (name: string): string => posix.basename(posixName(name));

/**
 * A guest's disks on two datastores often have the same directory and file name. An absolute path therefore
 * means the guest's own directory only if the path of its swap file shows that.
 */
function localName({ path, vmx }: GuestFiles, name: string): string {
  const home = posix.dirname(vmx.text('sched.swap.derivedName') ?? '');
  const is_home =
    posix.dirname(posixName(name)) === home && posix.basename(home) === posix.basename(posix.dirname(path));
  return is_home &&
    !path.startsWith('/vmfs/volumes/') &&
    !vmx.text('sched.swap.dir') &&
    !vmx.text('workingDir')
    ? baseName(name)
    : name;
}

async function readSnapshots(host: SourceHost, { path, names }: GuestFiles, isOwn: IsOwn): Promise<Settings> {
  const { dir, name } = posix.parse(path);
  if (!names.includes(`${name}.vmsd`)) return new Settings('', path);
  return readSettings(host, await regularFile(host, `${dir}/${name}.vmsd`, isOwn));
}

/** A snapshot freezes the images that it lists, and the guest then writes to their children. */
function refuseFrozen(vmsd: Settings, vmx: Settings, { device, file_name }: VmxDisk): void {
  if (vmx.word(`${device}.mode`)?.startsWith('independent') || vmsd.word('snapshot.numSnapshots') === '0')
    return;
  const isThisDisk = (key: string): boolean =>
    vmsd.word(key.replace(/filename$/, 'node')) === device &&
    baseName(vmsd.text(key) ?? '') === baseName(file_name);
  if (vmsd.keys(/^snapshot\d+\.disk\d+\.filename$/).some(isThisDisk))
    throw new ImportError(
      `${device} names ${quoted(file_name)}, which its .vmsd file lists as the old state of a snapshot`,
      'use the current .vmx file, or move the .vmsd file away if that snapshot no longer exists',
    );
}

/** Returns null for an unreadable image, unless its name says that it may hold newer data. */
async function readUnused(host: SourceHost, path: string, isOwn: IsOwn): Promise<VmdkText | null> {
  const is_delta = delta_descriptor.test(path);
  const file = is_delta ? await regularFile(host, path, isOwn) : await host.file(path);
  if (file === null || file.stamp === null || !isOwn(file)) return null;
  const head = await host.head(file, vmdk_head_bytes);
  try {
    return parseVmdk(head, path);
  } catch (error) {
    if (is_delta || !(error instanceof ImportError)) throw error;
    return null;
  }
}

/** Returns the names of the images beside the disks that no disk uses. @throws ImportError if one is newer */
async function unusedImages(
  host: SourceHost,
  guest: GuestFiles,
  chains: readonly (readonly VmdkImage[])[],
  isOwn: IsOwn,
): Promise<string[]> {
  const used = new Set(
    chains.flat().flatMap((image) => [image, ...image.extents].map(({ file }) => file.path)),
  );
  const tops = chains.map((chain) => chain[0]!);
  const home = posix.dirname(guest.path);
  const unused: string[] = [];
  for (const directory of new Set([home, ...tops.map(({ file }) => posix.dirname(file.path))])) {
    const names = directory === home ? guest.names : await namesIn(host, directory);
    for (const name of names.filter((each) => isDescriptor(each) && !used.has(`${directory}/${each}`))) {
      const parent = (await readUnused(host, `${directory}/${name}`, isOwn))?.parent;
      const old = tops.find(
        ({ file, text }) => text.cid === parent?.cid && baseName(file.path) === baseName(parent.name),
      );
      if (old !== undefined)
        throw new ImportError(
          `its .vmx file names ${old.file.path}, but the delta ${quoted(name)} has a newer state of that disk`,
          'name the newest delta in the .vmx file, or move the delta away if its data is not wanted',
        );
      unused.push(name);
    }
  }
  return unused;
}

/** A disk that has moved to another datastore may have left an old copy in the guest's directory. */
async function locateDisk(
  host: SourceHost,
  guest: GuestFiles,
  disk: VmxDisk,
  allowed: readonly string[],
): Promise<string> {
  const name = posixName(localName(guest, disk.file_name));
  const path = await locate(host, guest.path, name, allowed);
  const is_elsewhere = name.startsWith('/') && guest.vmx.keys(/^sched\.swap\.derivedname$/i).length > 0;
  if (is_elsewhere && path !== name && posix.dirname(path) === posix.dirname(guest.path))
    throw new ImportError(
      `its disk ${quoted(disk.file_name)} is outside the guest's directory, so ${path} may be an old copy`,
      '--allow-path with only the datastore of that disk',
    );
  return path;
}

export async function readDisks(
  { host, allowed }: SourceRequest,
  guest: GuestFiles,
  disks: readonly VmxDisk[],
): Promise<{ readonly contents: readonly DiskContent[]; readonly left_out: readonly string[] }> {
  const isOwn: IsOwn = ({ path }) => isWithin(path, [posix.dirname(guest.path), ...allowed]);
  const vmsd = await readSnapshots(host, guest, isOwn);
  const chains: (readonly VmdkImage[])[] = [];
  const users = new Map<string, string>();
  for (const disk of disks) {
    refuseFrozen(vmsd, guest.vmx, disk);
    const path = await locateDisk(host, guest, disk, allowed);
    const chain = await vmdkImages(host, path, isOwn, allowed);
    for (const { file } of chain) {
      if (users.has(file.path))
        throw new ImportError(`${users.get(file.path)} and ${disk.device} both lead to ${file.path}`);
      users.set(file.path, disk.device);
    }
    chains.push(chain);
  }
  const unused = await unusedImages(host, guest, chains, isOwn);
  const has_snapshots =
    vmsd.keys(/^snapshot\d+\.uid$/).length > 0 && vmsd.word('snapshot.numSnapshots') !== '0';
  const left_out = [
    ...(has_snapshots ? ['snapshots (only the current state is copied)'] : []),
    ...(unused.length > 0 ? [`unused disk files (${unused.join(', ')})`] : []),
  ];
  return { contents: chains.map(contentOf), left_out };
}
