/** Reads VMware's guests from a .vmx file, from a directory such as a datastore, or from an ESXi host. */

import { posix } from 'node:path';
import { isWithin } from '../image-chain.ts';
import {
  type GuestSource,
  type GuestState,
  ImportError,
  type OpenSource,
  type SourceFile,
  type SourceGuest,
  type SourceRequest,
} from '../types.ts';
import { esxiState, inventory_command, parseInventory, portGroups, type Registration } from './esxi.ts';
import { readDisks } from './guest-disks.ts';
import { configurationsIn, fileObstacles, readGuestFiles } from './guest-files.ts';
import { quoted } from './settings.ts';
import { regularFile } from './vmdk-chain.ts';
import { translateVmx } from './vmx.ts';
import type { PortGroups } from './vmx-devices.ts';

interface Entry {
  readonly name: string;
  /** The Vmid or the relative path, which is unique even if the name is not. */
  readonly key: string;
  readonly path: string;
  readonly registration?: Registration;
}

interface Catalog {
  readonly entries: readonly Entry[];
  readonly is_single: boolean;
  /** The directory out of which no link to a .vmx file may lead. */
  readonly root: string;
}

class VmwareSource implements GuestSource {
  readonly is_single: boolean;
  readonly #request: SourceRequest;
  readonly #catalog: Catalog;
  readonly #inventory: readonly Registration[];
  #groups: PortGroups | undefined;

  constructor(request: SourceRequest, catalog: Catalog, inventory: readonly Registration[]) {
    this.is_single = catalog.is_single;
    this.#request = request;
    this.#catalog = catalog;
    this.#inventory = inventory;
  }

  #matches(id: string): readonly Entry[] {
    const exact = this.#catalog.entries.filter(({ key }) => key === id);
    return exact.length > 0 ? exact : this.#catalog.entries.filter(({ name }) => name === id);
  }

  async #registrationOf({ path }: SourceFile): Promise<Registration | undefined> {
    for (const each of this.#inventory.filter((other) => posix.basename(other.path) === posix.basename(path)))
      if ((await this.#request.host.file(each.path))?.path === path) return each;
    return undefined;
  }

  async #find(id: string): Promise<{ file: SourceFile; registration: Registration | undefined }> {
    const [entry, ...others] = this.#matches(id);
    if (entry === undefined || others.length > 0)
      throw new ImportError(`the source has ${entry ? 'more than one' : 'no'} guest ${quoted(id)}`, '--list');
    const roots = [this.#catalog.root, ...this.#request.allowed];
    const file = await regularFile(this.#request.host, entry.path, ({ path }) => isWithin(path, roots));
    return { file, registration: entry.registration ?? (await this.#registrationOf(file)) };
  }

  async list(): Promise<readonly string[]> {
    return this.#catalog.entries.map(({ name, key }) =>
      this.#matches(name).every((each) => each.key === key) ? name : key,
    );
  }

  async describe(id: string): Promise<SourceGuest> {
    const { file, registration } = await this.#find(id);
    const guest = await readGuestFiles(this.#request.host, file);
    // The port groups of this host say nothing about a guest of another host.
    if (registration !== undefined) this.#groups ??= await portGroups(this.#request.host);
    const { machine, disks } = translateVmx(
      guest.vmx,
      posix.parse(file.path).name,
      registration && this.#groups,
    );
    const { contents, left_out } = await readDisks(this.#request, guest, disks);
    const sized = machine.disks.map((disk, index) => ({ ...disk, size_bytes: contents[index]!.size_bytes }));
    return {
      machine: { ...machine, disks: sized, left_out: [...left_out, ...machine.left_out] },
      content: { disks: contents },
    };
  }

  async state(id: string): Promise<GuestState> {
    const { host } = this.#request;
    const { file, registration } = await this.#find(id);
    const signs = async (): Promise<GuestState['obstacles']> =>
      fileObstacles(await readGuestFiles(host, file));
    if (registration !== undefined) return esxiState(host, registration, signs);
    return {
      obstacles: await signs(),
      unknown: 'its files do not show whether VMware runs it or will start it',
    };
  }
}

async function catalogAt({ host }: SourceRequest, path: string): Promise<Catalog> {
  const entry = (directory: string, key: string): Entry => ({
    name: posix.parse(key).name,
    key,
    path: posix.join(directory, key),
  });
  const root = (await host.run(['sh', '-c', '[ ! -d "$1" ] || readlink -f "$1"', 'sh', path])).slice(0, -1);
  if (root !== '')
    return {
      entries: (await configurationsIn(host, root)).map((key) => entry(root, key)),
      is_single: false,
      root,
    };
  if ((await host.file(path)) === null) throw new ImportError(`${path} does not exist, or cannot be read`);
  if (/\.(vmdk|ov[af])$/i.test(path))
    throw new ImportError(`${path} is a disk or an OVF package: expected a .vmx file or a directory`);
  return { entries: [entry(posix.dirname(path), posix.basename(path))], is_single: true, root: '/' };
}

export const openSource: OpenSource = async (request) => {
  const { host, path } = request;
  const table = (await host.attempt(inventory_command)) ?? '';
  const inventory = parseInventory(table);
  if (path !== null) return new VmwareSource(request, await catalogAt(request, path), inventory);
  if (!/^Vmid /m.test(table))
    throw new ImportError(
      `"${inventory_command.join(' ')}" failed on ${host.destination ?? 'this machine'}`,
      'name an ESXi host (not vCenter), or the path of a .vmx file or of a datastore',
    );
  const entries = inventory.map((each) => ({
    name: each.name,
    key: each.vmid,
    path: each.path,
    registration: each,
  }));
  return new VmwareSource(request, { entries, is_single: false, root: '/' }, inventory);
};
