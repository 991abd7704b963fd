/** Shows the file systems of some disks as one tree. libguestfs reads them in a small virtual machine. */

import { constants } from 'node:fs';
import { DriverError } from '../types.ts';
import { escapeName, unescapeName } from './guest-names.ts';
import { CommandFailed, type Guestfish, type Sink } from './guestfish.ts';
import type { Announced, Extracted, FileEntry } from './types.ts';

interface FileSystem {
  readonly name: string;
  readonly device: string;
  readonly type: string;
}

const max_entries = 100_000;
const file_types: Readonly<Record<number, string>> = {
  [constants.S_IFREG]: 'file',
  [constants.S_IFDIR]: 'directory',
  [constants.S_IFLNK]: 'link',
};

/** `/dev/sda1` becomes `disk0p1`, and `/dev/vg/root` becomes `vg:root`. */
function nameOf(device: string, disk_names: readonly string[]): string {
  const [, letter, partition] = /^\/dev\/sd([a-z])(\d*)$/.exec(device) ?? [];
  const disk = letter && disk_names[letter.charCodeAt(0) - 'a'.charCodeAt(0)];
  if (disk) return partition ? `${disk}p${partition}` : disk;
  return escapeName(Buffer.from(device.replace('/dev/', '').replaceAll('/', ':')));
}

const explain =
  (what: string) =>
  (error: Error): never => {
    throw error instanceof CommandFailed ? new CommandFailed(`${what}: ${error.message}`) : error;
  };

export class GuestFiles {
  readonly #fish: Guestfish;
  #file_systems: readonly FileSystem[] = [];
  #mounted: FileSystem | undefined;

  constructor(fish: Guestfish) {
    this.#fish = fish;
  }

  async start(directory: string, disk_names: readonly string[]): Promise<void> {
    // A read-only drive gets a temporary overlay, so a journal can still be replayed.
    for (const name of disk_names)
      await this.#fish.ask('add-drive', `${directory}/${name}`, 'format:raw', 'readonly:true');
    await this.#fish.ask('run').catch(explain('libguestfs did not start (libguestfs-test-tool shows why)'));
    const found = await this.#fish.ask('list-filesystems').catch(explain('cannot list the file systems'));
    this.#file_systems = [...String(found).matchAll(/^(.{1,500}): (\w+)$/gm)].map(([, device, type]) => ({
      name: nameOf(device!, disk_names),
      device: device!,
      type: type!,
    }));
  }

  async list(path: string): Promise<readonly FileEntry[]> {
    if (/^\/+$/.test(path))
      return this.#file_systems.map(({ name, type }) => ({ name, type, size_bytes: null, mtime: null }));
    const real = await this.#resolve(path);
    const own = await this.#stat(real);
    if (own.type !== 'directory') return [own];
    const listed = await this.#fish.ask('ls0', real, '-').catch(explain(`cannot list ${path}`));
    const names = listed
      .toString('latin1')
      .split('\0', max_entries + 1)
      .filter(Boolean);
    if (names.length > max_entries)
      throw new DriverError('invalid', `${path} has more than ${max_entries} entries; extract it instead`);
    const entries: FileEntry[] = [];
    for (const name of names.sort())
      entries.push(await this.#stat(Buffer.concat([real, Buffer.from(`/${name}`, 'latin1')])));
    return entries;
  }

  async extract(path: string, sink: Sink, announce?: (what: Announced) => void): Promise<Extracted> {
    const real = await this.#resolve(path);
    const entry = await this.#stat(real);
    let size_bytes = 0;
    const counting: Sink = (bytes) => {
      size_bytes += bytes.length;
      return sink(bytes);
    };
    const failed = explain(`cannot read ${path}`);
    if (entry.type === 'directory') {
      announce?.({ format: 'tar', size_bytes: null });
      const options = ['numericowner:true', 'xattrs:true', 'acls:true'];
      await this.#fish.stream(['tar-out', real, '-', ...options], counting).catch(failed);
      return { format: 'tar', size_bytes };
    }
    if (entry.type !== 'file')
      throw new DriverError('invalid', `${path} is not a readable regular file or directory`);
    announce?.({ format: 'file', size_bytes: entry.size_bytes });
    await this.#fish.stream(['download', real, '-'], counting).catch(failed);
    if (size_bytes === entry.size_bytes) return { format: 'file', size_bytes };
    throw new DriverError('failed', `${path} has ${entry.size_bytes} bytes, but ${size_bytes} were read`);
  }

  /** Mounts the path's file system, and returns the path within that, without symbolic links. */
  async #resolve(path: string): Promise<Buffer> {
    const [name, ...rest] = path.split('/').filter(Boolean);
    const wanted = this.#file_systems.find((each) => each.name === name);
    if (wanted === undefined) {
      const known = this.#file_systems.map((each) => `/${each.name}`).join(', ') || 'it has none';
      throw new DriverError('not-found', `the path must begin with a file system of the backup: ${known}`);
    }
    if (wanted !== this.#mounted) {
      this.#mounted = undefined;
      await this.#fish.ask('umount-all');
      const why = `the file system /${name} (${wanted.type}) is damaged, encrypted or not supported`;
      await this.#fish.ask('mount-ro', wanted.device, '/').catch(explain(why));
      this.#mounted = wanted;
    }
    const inner = unescapeName(`/${rest.join('/')}`);
    const line = await this.#fish.ask('realpath', inner).catch(explain(`cannot open ${path}`));
    return line.subarray(0, -1);
  }

  /**
   * Returns a file's entry. A file that cannot be read gets the type `unreadable`, so that it does not hide
   * the rest of its directory.
   */
  async #stat(path: Buffer): Promise<FileEntry> {
    const name = escapeName(path.subarray(path.lastIndexOf('/') + 1));
    try {
      const text = String(await this.#fish.ask('lstatns', path));
      const field = (key: string): number => Number(new RegExp(`^st_${key}: (.*)`, 'm').exec(text)?.[1]);
      const type = file_types[field('mode') & constants.S_IFMT] ?? 'special';
      return { name, type, size_bytes: type === 'file' ? field('size') : null, mtime: field('mtime_sec') };
    } catch (error) {
      if (!(error instanceof CommandFailed)) throw error;
      return { name, type: 'unreadable', size_bytes: null, mtime: null };
    }
  }
}
