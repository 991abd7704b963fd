/**
 * Reads Proxmox's backup format VMA as a stream. It holds one extent of at most 3.7 MiB, and one bit for
 * each 64 KiB of the disks. The format's MD5 sums cover only the headers, and not the data.
 */

import { createHash } from 'node:crypto';
import { max_disk_bytes } from '../image-chain.ts';
import { type ArchivedPiece, ImportError } from '../types.ts';
import { quoted } from './config.ts';

const block_bytes = 4_096;
const cluster_bytes = 16 * block_bytes;
const fixed_header_bytes = 12_288;
const max_header_bytes = 16 << 20;
const extent_header_bytes = 512;
const table_entries = 256;
const header_at = {
  version: 4,
  time: 24,
  md5: 32,
  blobs: 48,
  size: 56,
  file_names: 2_044,
  file_data: 3_068,
  devices: 4_096,
};
const extent_at = { blocks: 6, md5: 24, clusters: 40 };
/** The stream with this name is the guest's memory, which has no fixed size. */
const memory_stream = 'vmstate';

export interface VmaDevice {
  readonly id: number;
  readonly name: string;
  readonly size_bytes: number;
}

export interface VmaHeader {
  readonly uuid: string;
  readonly created: Date;
  /** The configuration files, by name. */
  readonly files: ReadonlyMap<string, Buffer>;
  readonly devices: readonly VmaDevice[];
}

const damaged = (why: string): ImportError => new ImportError(`the backup is damaged: ${why}`);
const truncated = (why: string): ImportError => new ImportError(`the backup is truncated: ${why}`);
const uuidOf = (header: Buffer): string => header.toString('hex', 8, 24);

class Input {
  position = 0;
  readonly #chunks: AsyncIterator<Buffer>;
  #rest: Buffer = Buffer.alloc(0);

  constructor(chunks: AsyncIterable<Buffer>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  async hasMore(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#chunks.next();
      if (next.done) return false;
      this.#rest = next.value;
    }
    return true;
  }

  async take(length: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafe(length);
    for (let filled = 0; filled < length;) {
      if (!(await this.hasMore())) throw truncated(`it ends after ${this.position + filled} bytes`);
      const copied = this.#rest.copy(bytes, filled);
      this.#rest = this.#rest.subarray(copied);
      filled += copied;
    }
    this.position += length;
    return bytes;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#chunks.return?.();
  }
}

function hasRightSum(header: Buffer, at: number): boolean {
  const sum = createHash('md5')
    .update(Buffer.from(header).fill(0, at, at + 16))
    .digest();
  return sum.equals(header.subarray(at, at + 16));
}

/** Follows a pointer to a blob. Contrary to the specification, Proxmox writes its length as little-endian. */
function blobAt(header: Buffer, pointer_at: number): Buffer {
  const start = header.readUInt32BE(header_at.blobs) + header.readUInt32BE(pointer_at) + 2;
  if (start > header.length || start + header.readUInt16LE(start - 2) > header.length)
    throw damaged('its header points beyond its end');
  return header.subarray(start, start + header.readUInt16LE(start - 2));
}

function parseHeader(header: Buffer): VmaHeader {
  const nameAt = (at: number): string => blobAt(header, at).subarray(0, -1).toString();
  const files = new Map<string, Buffer>();
  const devices: VmaDevice[] = [];
  for (let id = 0; id < table_entries; id++) {
    const [name_at, device_at] = [header_at.file_names + 4 * id, header_at.devices + 32 * id];
    if (header.readUInt32BE(name_at) !== 0)
      files.set(nameAt(name_at), blobAt(header, header_at.file_data + 4 * id));
    if (id > 0 && header.readUInt32BE(device_at) !== 0)
      devices.push({
        id,
        name: nameAt(device_at),
        size_bytes: Number(header.readBigUInt64BE(device_at + 8)),
      });
  }
  if (new Set(devices.map(({ name }) => name)).size < devices.length)
    throw damaged('two disks have the same name');
  if (devices.reduce((sum, { size_bytes }) => sum + size_bytes, 0) > max_disk_bytes)
    throw new ImportError(`the disks of the backup have more than ${max_disk_bytes / 2 ** 40} TiB`);
  const created = new Date(Number(header.readBigUInt64BE(header_at.time)) * 1_000);
  if (Number.isNaN(created.getTime())) throw damaged('its date is invalid');
  return { uuid: uuidOf(header), created, files, devices };
}

async function takeHeader(input: Input): Promise<VmaHeader> {
  const magic = await input.take(4);
  if (magic.toString('latin1') !== 'VMA\0')
    throw new ImportError(
      'the file is neither a VMA backup of a virtual machine nor a configuration named VMID.conf',
    );
  const fixed = Buffer.concat([magic, await input.take(fixed_header_bytes - magic.length)]);
  const [version, size] = [fixed.readUInt32BE(header_at.version), fixed.readUInt32BE(header_at.size)];
  if (version !== 1) throw new ImportError(`the backup has the unknown VMA version ${version}`);
  if (size < fixed_header_bytes || size > max_header_bytes)
    throw damaged(`its header claims to have ${size} bytes`);
  const header = Buffer.concat([fixed, await input.take(size - fixed_header_bytes)]);
  if (!hasRightSum(header, header_at.md5)) throw damaged('its header has a wrong checksum');
  return parseHeader(header);
}

/** An archive has no end mark. It is complete if it has listed each cluster once, even those of zeros. */
class Coverage {
  readonly device: VmaDevice;
  readonly #seen: Uint8Array;
  #missing: number;

  constructor(device: VmaDevice) {
    this.device = device;
    this.#missing = device.name === memory_stream ? 0 : Math.ceil(device.size_bytes / cluster_bytes);
    this.#seen = new Uint8Array(Math.ceil(this.#missing / 8));
  }

  add(cluster: number): void {
    const { name, size_bytes } = this.device;
    if (name === memory_stream) return;
    if (cluster * cluster_bytes >= size_bytes) throw damaged(`it has data beyond the end of ${quoted(name)}`);
    if (this.#seen[cluster >>> 3]! & (1 << (cluster & 7)))
      throw damaged(`it has a part of ${quoted(name)} twice`);
    this.#seen[cluster >>> 3]! |= 1 << (cluster & 7);
    this.#missing--;
  }

  checkComplete(): void {
    if (this.#missing > 0)
      throw truncated(
        `${(this.#missing * cluster_bytes) / 1_024} KiB of ${quoted(this.device.name)} are missing`,
      );
  }
}

interface Run {
  readonly device: VmaDevice;
  readonly offset: number;
  length: number;
}

/** Returns where the blocks of an extent belong. Adjacent ones are joined, so that they need one write. */
function runsOf(extent: Buffer, coverages: ReadonlyMap<number, Coverage>): readonly Run[] {
  const runs: Run[] = [];
  for (let at = extent_at.clusters; at < extent_header_bytes; at += 8) {
    const [mask, id, cluster] = [
      extent.readUInt16BE(at),
      extent.readUInt8(at + 3),
      extent.readUInt32BE(at + 4),
    ];
    if (id === 0) continue;
    const coverage = coverages.get(id);
    if (coverage === undefined) throw damaged(`it has data of the unknown disk ${id}`);
    coverage.add(cluster);
    for (let block = 0; mask >> block !== 0; block++) {
      if ((mask & (1 << block)) === 0) continue;
      const offset = cluster * cluster_bytes + block * block_bytes;
      const last = runs.at(-1);
      if (last?.device.id === id && last.offset + last.length === offset) last.length += block_bytes;
      else runs.push({ device: coverage.device, offset, length: block_bytes });
    }
  }
  if (
    runs.reduce((sum, { length }) => sum + length, 0) !==
    extent.readUInt16BE(extent_at.blocks) * block_bytes
  )
    throw damaged('an extent has a wrong number of blocks');
  return runs;
}

/** Reads only the beginning of the stream, and then closes it. */
export async function readVmaHeader(chunks: AsyncIterable<Buffer>): Promise<VmaHeader> {
  await using input = new Input(chunks);
  return await takeHeader(input);
}

/**
 * Yields the data of all devices. Whatever is not yielded is zero.
 * @param uuid Identifies the archive whose header was read before.
 */
export async function* readVmaData(
  chunks: AsyncIterable<Buffer>,
  uuid: string,
): AsyncGenerator<ArchivedPiece, void> {
  await using input = new Input(chunks);
  const header = await takeHeader(input);
  if (header.uuid !== uuid) throw new ImportError('the backup was replaced by another one during the import');
  const coverages = new Map(header.devices.map((device) => [device.id, new Coverage(device)]));
  while (await input.hasMore()) {
    const where = `the extent at byte ${input.position}`;
    const extent = await input.take(extent_header_bytes);
    if (!hasRightSum(extent, extent_at.md5)) throw damaged(`${where} has a wrong checksum`);
    if (extent.toString('latin1', 0, 4) !== 'VMAE' || uuidOf(extent) !== uuid)
      throw damaged(`${where} does not belong to it`);
    for (const { device, offset, length } of runsOf(extent, coverages)) {
      const bytes = await input.take(length);
      // The last cluster of a disk may be padded.
      if (offset < device.size_bytes)
        yield { name: device.name, offset, bytes: bytes.subarray(0, device.size_bytes - offset) };
    }
  }
  for (const coverage of coverages.values()) coverage.checkComplete();
}
