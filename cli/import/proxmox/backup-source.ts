/** A backup that vzdump has written to a file. */

import { posix } from 'node:path';
import { fileFormatOf } from '../../../src/text/file-format.ts';
import {
  type ArchivedPiece,
  type Argv,
  type GuestSource,
  ImportError,
  type SourceFile,
  type SourceGuest,
  type SourceHost,
} from '../types.ts';
import { containerError, isOn, parseGuestConfig, quoted } from './config.ts';
import { type Drive, drivesOf } from './drives.ts';
import { guestOf, type Located } from './guest.ts';
import { lost_firewall } from './left-out.ts';
import { translate } from './translate.ts';
import { readVmaData, readVmaHeader, type VmaDevice, type VmaHeader } from './vma.ts';

/** The machine that has the file unpacks it, because every Proxmox node has the programs for that. */
async function unpackCommand(host: SourceHost, file: SourceFile): Promise<Argv> {
  const head = await host.head(file, 512);
  const program = head.toString('latin1', 0, 4) === '\x89LZO' ? 'lzop' : fileFormatOf(head)?.decompressor;
  return program === undefined ? ['cat', file.path] : [program, '-dc', file.path];
}

function deviceOf({ devices }: VmaHeader, { key }: Drive): VmaDevice | undefined {
  return devices.find(
    ({ name }) => name === (key === 'tpmstate0' ? 'drive-tpmstate0-backup' : `drive-${key}`),
  );
}

async function locate(header: VmaHeader, drive: Drive): Promise<Located> {
  const device = deviceOf(header, drive);
  if (device === undefined) throw new ImportError('the backup does not contain this disk');
  return { content: { kind: 'archived', name: device.name, size_bytes: device.size_bytes } };
}

function guestIn(header: VmaHeader, vmid: string): Promise<SourceGuest> {
  const text = header.files.get('qemu-server.conf');
  if (text === undefined) throw new ImportError('the backup contains no configuration');
  const config = parseGuestConfig(text.toString());
  const excluded = drivesOf(config.settings)
    .filter(
      (drive) => drive.kind === 'disk' && !isOn(drive.options, 'backup', true) && !deviceOf(header, drive),
    )
    .map(({ key }) => key);
  const settings = new Map([...config.settings].filter(([key]) => !excluded.includes(key)));
  const strays = header.devices.filter(({ name }) => !settings.has(name.replace(/^drive-|-backup$/g, '')));
  return guestOf(translate({ ...config, settings }, vmid), (drive) => locate(header, drive), [
    `all changes since the backup of ${header.created.toISOString().slice(0, 16).replace('T', ' ')} UTC`,
    ...excluded.map((key) => `the disk ${key}, which is not in the backup (backup=0)`),
    ...strays.map(({ name }) => `the part ${quoted(name)} of the backup, which is no disk of the guest`),
    ...(header.files.has('qemu-server.fw') ? [lost_firewall] : []),
  ]);
}

async function describe(host: SourceHost, file: SourceFile, vmid: string): Promise<SourceGuest> {
  const unpack = await unpackCommand(host, file);
  const header = await readVmaHeader(host.stream(unpack));
  const { machine, content } = await guestIn(header, vmid);
  const wanted = [...content.disks, content.uefi_variables, content.tpm_state].map(
    (each) => each?.kind === 'archived' && each.name,
  );
  async function* archive(): AsyncGenerator<ArchivedPiece, void> {
    for await (const piece of readVmaData(host.stream(unpack), header.uuid))
      if (wanted.includes(piece.name)) yield piece;
  }
  return { machine, content: { ...content, archive } };
}

export function openBackup(host: SourceHost, file: SourceFile): GuestSource {
  const name = posix.basename(file.path);
  const [, type = 'qemu', vmid] = /^vzdump-(qemu|lxc|openvz)-(\d+)/.exec(name) ?? [];
  const own_id = vmid ?? name;
  return {
    is_single: true,
    list: async () => [own_id],
    async describe(id) {
      if (type !== 'qemu') throw containerError();
      const guest = await describe(host, file, vmid ?? '');
      if (id !== own_id && id !== guest.machine.name)
        throw new ImportError(`the backup contains only the guest ${guest.machine.name}`);
      return guest;
    },
    // Whatever the original guest does now, it cannot change the backup.
    state: async () => ({ obstacles: [], unknown: null }),
  };
}
