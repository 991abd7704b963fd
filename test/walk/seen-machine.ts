/** Asks a guest's QEMU what the guest sees of its machine. It uses no code of the product. */
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import type { Site } from './site.ts';

export interface SeenDisk {
  readonly serial: string;
  readonly slot: string;
  /** It is negative if the disk is not bootable. */
  readonly boot_index: number;
  /** QEMU's description of the volume, which usually has the disk's UUID in it. */
  readonly file: string;
}

export interface SeenMachine {
  readonly uuid: string;
  /** Without the machine's version, which may follow the host's QEMU. */
  readonly chipset: string;
  readonly disks: readonly SeenDisk[];
  /** The slot of each NIC, by MAC address. */
  readonly nics: ReadonlyMap<string, string>;
  /** Null if the guest has no cloud-init volume. */
  readonly instance_id: string | null;
  /** The names in the cloud-init volume, by MAC address. */
  readonly nic_names: ReadonlyMap<string, string>;
}

type Call = <T>(execute: string, args?: object) => Promise<T>;

interface Block {
  readonly qdev?: string;
  readonly removable: boolean;
  readonly inserted?: { readonly file: string };
}

/** The fields that matter here, of `meta-data` and of both versions of `network-config`. */
interface SeedFile {
  readonly 'instance-id'?: string;
  readonly config?: readonly { readonly mac_address: string; readonly name: string }[];
  readonly ethernets?: Record<
    string,
    { readonly match: { macaddress: string }; readonly 'set-name': string }
  >;
}

const monitor_timeout_ms = 30_000;
const iso_sector_bytes = 2_048;

async function withMonitor<T>(
  site: Site,
  node: string,
  instance: string,
  act: (call: Call) => Promise<T>,
): Promise<T> {
  const socket = site.monitor(node, instance);
  const reader = createInterface(socket);
  const lines = reader[Symbol.asyncIterator]();
  socket.setTimeout(monitor_timeout_ms, () => socket.destroy(new Error(`QEMU of ${instance} is silent`)));
  socket.on('close', () => reader.close());
  // The iterator reports an error that ends an exchange. A later one is of no interest.
  for (const emitter of [socket, reader]) emitter.on('error', () => undefined);
  async function next(key: string): Promise<unknown> {
    for (;;) {
      const { value, done } = await lines.next();
      assert.ok(!done, `the monitor of ${instance} on ${node} has closed`);
      const message = JSON.parse(value);
      assert.ok(!message.error, `QEMU of ${instance} answers: ${message.error?.desc}`);
      if (key in message) return message[key];
    }
  }
  const call: Call = (execute, args = {}) => {
    socket.write(`${JSON.stringify({ execute, arguments: args })}\n`);
    return next('return') as never;
  };
  try {
    await next('QMP');
    await call('qmp_capabilities');
    return await act(call);
  } finally {
    socket.destroy();
  }
}

async function askQemu(call: Call) {
  const get = <T>(path: string, property: string): Promise<T> => call('qom-get', { path, property });
  async function slotOf(path: string, type: string): Promise<string> {
    const bus = (await get<string>(path, 'parent_bus')).split('/').at(-1);
    if (type.includes('scsi')) return `${bus}:${await get(path, 'scsi-id')}`;
    const address = await get<number>(path, 'addr');
    return `${bus}:${address >> 3}.${address & 7}`;
  }
  const blocks = await call<Block[]>('query-block');
  const disks: SeenDisk[] = [];
  const nics = new Map<string, string>();
  const parent = '/machine/peripheral';
  for (const { name, type } of await call<{ name: string; type: string }[]>('qom-list', { path: parent })) {
    const path = `${parent}/${name}`;
    if (type.includes('virtio-net-pci')) nics.set(await get(path, 'mac'), await slotOf(path, type));
    if (!/virtio-blk-pci|scsi-hd/.test(type)) continue;
    disks.push({
      serial: await get(path, 'serial'),
      slot: await slotOf(path, type),
      boot_index: await get(path, 'bootindex'),
      file: blocks.find(({ qdev }) => qdev === name || qdev?.startsWith(`${path}/`))?.inserted?.file ?? '',
    });
  }
  return {
    uuid: (await call<{ UUID: string }>('query-uuid')).UUID,
    chipset: (await get<string>('/machine', 'type')).replace(/-[\d.]+-machine$/, ''),
    disks,
    nics,
    media: blocks.flatMap(({ removable, inserted }) => (removable && inserted ? [inserted.file] : [])),
  };
}

/** Returns the JSON files of a cloud-init volume. Each begins at a sector, and is padded with zeros. */
function seedFilesIn(iso: Buffer): readonly SeedFile[] {
  const label = iso.toString('latin1', 16 * iso_sector_bytes + 40, 16 * iso_sector_bytes + 46);
  const files: SeedFile[] = [];
  for (let at = 0; /cidata/i.test(label) && at < iso.length; at += iso_sector_bytes)
    if (iso.toString('latin1', at, at + 2) === '{"')
      files.push(JSON.parse(iso.toString('utf8', at, iso.indexOf(0, at))));
  return files;
}

function namesIn({ config = [], ethernets = {} }: SeedFile): readonly (readonly [string, string])[] {
  return [
    ...config.map(({ mac_address, name }) => [mac_address, name] as const),
    ...Object.values(ethernets).map((each) => [each.match.macaddress, each['set-name']] as const),
  ];
}

export async function seenMachine(site: Site, node: string, instance: string): Promise<SeenMachine> {
  const { media, ...hardware } = await withMonitor(site, node, instance, askQemu);
  const files = (await Promise.all(media.map((path) => site.readFile(node, path)))).flatMap(seedFilesIn);
  return {
    ...hardware,
    instance_id: files.find((file) => 'instance-id' in file)?.['instance-id'] ?? null,
    nic_names: new Map(files.flatMap(namesIn)),
  };
}
