/** Finds the files that hold a domain's disks, UEFI variables and TPM state. */

import { fileFormatOf } from '../../../src/text/file-format.ts';
import { imageChain } from '../image-chain.ts';
import {
  type DiskContent,
  ImportError,
  type SourceFile,
  type SourceGuest,
  type SourceHost,
} from '../types.ts';
import { vmdkChain } from '../vmware/vmdk-chain.ts';
import type { DomainDisk, Location } from './disks.ts';
import type { Domain } from './domain.ts';
import { readVariableStore, unpackStore } from './variable-store.ts';

/** What differs between a live libvirt and a saved XML file. */
export interface Storage {
  readonly host: SourceHost;
  pathOf(location: Location): Promise<string>;
  /**
   * @param is_declared False if only an image names the file, and the XML does not.
   * @param above The files of the same disk that have been accepted so far.
   */
  isOwn(file: SourceFile, is_declared: boolean, above: readonly SourceFile[]): boolean;
}

type Image = { readonly path: string; readonly format: string };

const max_store_file_bytes = 8 << 20;

export function topFile(content: DiskContent): SourceFile | undefined {
  const layer = content.kind === 'chain' ? content.layers[0] : undefined;
  return layer?.format === 'vmdk' ? layer.extents[0]?.file : layer?.file;
}

function chainOf(storage: Storage, images: readonly Image[], is_complete: boolean): Promise<DiskContent> {
  const { path, format } = images[0]!;
  const above: SourceFile[] = [];
  const accepts = (file: SourceFile, is_declared: boolean): boolean => {
    const is_own = storage.isOwn(file, is_declared, above);
    if (is_own) above.push(file);
    return is_own;
  };
  if (format === 'vmdk' && images.length === 1)
    return vmdkChain(storage.host, path, (file) => accepts(file, above.length === 0));
  return imageChain(storage.host, images, (file, depth) => {
    // Versions of libvirt differ in which of the two they believe.
    if (is_complete && depth === images.length)
      throw new ImportError(
        `${images.at(-1)!.path} has a backing file, but the XML says that it has none`,
        'remove the empty <backingStore/> from the XML, if the guest does use that file',
      );
    return accepts(file, depth < images.length);
  });
}

async function diskContent(storage: Storage, disk: DomainDisk): Promise<DiskContent> {
  const images: Image[] = [];
  for (const { location, format } of disk.images)
    images.push({ path: await storage.pathOf(location), format: format ?? 'raw' });
  const content = await chainOf(storage, images, disk.is_complete);
  // Old versions of libvirt guessed a missing format, and new ones take it as raw.
  const unstated = disk.images.findIndex(({ format }) => format === null);
  const layer = content.kind === 'chain' ? content.layers[unstated] : undefined;
  if (layer?.format === 'raw' && fileFormatOf(await storage.host.head(layer.file, 512))?.disk_format)
    throw new ImportError(
      `the XML gives no format for ${layer.file.path}, which does not look like a raw disk`,
      `state the format of ${disk.target}, as in <driver name='qemu' type='qcow2'/>`,
    );
  return content;
}

/** libvirt creates the firmware's files at the first start, so they may not exist. */
async function firmwareFile(storage: Storage, image: Image): Promise<DiskContent | undefined> {
  const path = await storage.pathOf(image);
  return (await storage.host.file(path))?.size_bytes
    ? chainOf(storage, [{ ...image, path }], true)
    : undefined;
}

async function variablesOf(
  storage: Storage,
  { nvram, machine, supports_secure_boot }: Domain,
): Promise<{ secure_boot: boolean; uefi_variables?: DiskContent }> {
  const content = nvram && (await firmwareFile(storage, nvram));
  if (!content) return { secure_boot: machine.secure_boot };
  const image = await storage.host.head(topFile(content)!, max_store_file_bytes);
  const bytes = nvram.format === 'qcow2' ? unpackStore(image) : image;
  const store = bytes && readVariableStore(bytes);
  return {
    secure_boot: store ? supports_secure_boot && store.enforces_secure_boot : machine.secure_boot,
    ...(store?.is_4m && { uefi_variables: content }),
  };
}

/** @param left_out What the source knows to be lost, besides what the XML shows. */
export async function guestOf(
  storage: Storage,
  domain: Domain,
  left_out: readonly string[],
): Promise<SourceGuest> {
  const { machine, tpm_path } = domain;
  const disks: DiskContent[] = [];
  for (const disk of domain.disks) {
    const content = await diskContent(storage, disk);
    const twin = domain.disks[disks.findIndex((each) => topFile(each)?.path === topFile(content)?.path)];
    if (twin) throw new ImportError(`its disks ${twin.target} and ${disk.target} are the same file`);
    disks.push(content);
  }
  const { secure_boot, ...variables } = await variablesOf(storage, domain);
  const tpm_state = tpm_path && (await firmwareFile(storage, { path: tpm_path, format: 'raw' }));
  return {
    machine: {
      ...machine,
      secure_boot,
      disks: machine.disks.map((disk, index) => ({ ...disk, size_bytes: disks[index]!.size_bytes })),
      left_out: [...left_out, ...machine.left_out],
    },
    content: { disks, ...variables, ...(tpm_state && { tpm_state }) },
  };
}
