/**
 * The storage drivers of a simulated host. A disk image is a size under a path, on the host's own file
 * system or on the shared one, and volume-data.ts has its content.
 * As with the real drivers, operations are idempotent, an existing image with
 * another size is an error, and an operation may take effect without its answer arriving.
 */
import {
  hasDisks,
  isShared,
  poolLocation,
  template_names,
  templateOf,
  usesDiskGate,
} from '../../../src/config/disk-templates.ts';
import { diskSerial } from '../../../src/config/hypervisors/disk-serial.ts';
import { createDisklessDriver } from '../../../src/drivers/storage/diskless.ts';
import type { DiskSpec, StorageDriver, StorageHost } from '../../../src/drivers/storage/types.ts';
import { accessPath } from '../../../src/drivers/storage/types.ts';
import { DriverError } from '../../../src/drivers/types.ts';
import type { Knobs } from '../../kit/knobs.ts';
import { createSimRbd, type RbdDeps } from './ceph.ts';
import { createSimDrbd, isDrbd } from './drbd/driver.ts';
import { device_prefix } from './drbd/net.ts';
import type { DrbdDeps } from './drbd/replication.ts';
import { type MirrorStore, removeCopy, renameCopy } from './mirror.ts';
import { simGenerations } from './replica-ages.ts';
import type { SimProcess } from './sim-process.ts';
import type { Content, VolumeData } from './volume-data.ts';

export const total_disk_mib = 1_000_000;

export const usedMib = (files: ReadonlyMap<string, number>): number =>
  [...files.values()].reduce((sum, size) => sum + size, 0);

/** The connection between a host's volumes and the rest of the simulation. */
export interface VolumeWorld {
  readonly mirrors: MirrorStore;
  isFull?(): boolean;
  readonly host: string;
  readonly data: VolumeData;
  now_ms(): number;
  /** Called when a disk has been copied for a move. */
  copied?(from: string, to: string): void;
  /** How long this call for a missing volume waits before it acts. */
  takeDelayMs(call: 'info' | 'remove'): number;
}

const mib = 1 << 20;
/** The last write of a volume is taken to be in its first MiB, and its damage in this byte. */
const damage_offset = 4096;

function hashOf({ write, damage }: Content, offset: number, length: number): string {
  const has_damage = damage > 0 && offset <= damage_offset && damage_offset < offset + length;
  return `${offset === 0 && length === mib ? write : ''}${has_damage ? ` damage ${damage}` : ''}`;
}

/** The markers of each file system's pools, by location. Like its files, they outlive an agent. */
const markers = new WeakMap<object, Map<string, Set<string>>>();

export function markersAt(files: object, location: string): Set<string> {
  const all = markers.get(files) ?? new Map<string, Set<string>>();
  markers.set(files, all.set(location, all.get(location) ?? new Set()));
  return all.get(location)!;
}

export function createSimStorage(
  host: StorageHost,
  proc: SimProcess,
  knobs: Knobs,
  own_files: Map<string, number>,
  shared_files: Map<string, number>,
  volumes: VolumeWorld,
  drbd: Pick<DrbdDeps, 'net' | 'here'>,
  rbd: RbdDeps,
): ReadonlyMap<string, StorageDriver> {
  /**
   * Runs `fn` and returns its result a little later. An agent that dies in between does not learn that the
   * operation took effect.
   */
  async function act<T>(fn: () => T): Promise<T> {
    const result = await proc.answer(knobs.range(0.5, 30), fn);
    await proc.sleep(knobs.range(0.1, 10));
    return result;
  }

  const { data } = volumes;

  /** Returns the disk whose volume this host reaches under the path. */
  function diskAt(path: string): string | undefined {
    const minor = path.startsWith(device_prefix) ? Number(path.slice(device_prefix.length)) : null;
    if (minor !== null)
      return [...drbd.here.devices.values()].find((each) => drbd.net.addresses.get(each)?.minor === minor)
        ?.disk;
    return data.all.findLast((each) => each.path === path && (each.host ?? volumes.host) === volumes.host)
      ?.disk;
  }

  function images(template: string): StorageDriver {
    const files = isShared(template) ? shared_files : own_files;
    const pathOf = ({ logical_id }: DiskSpec) =>
      templateOf(template).pool === 'gluster-volume'
        ? `${location()}/${logical_id[1]}`
        : ['volume-group', 'ceph-pool'].includes(templateOf(template).pool ?? '')
          ? logical_id.join('/')
          : String(logical_id[1]);
    const location = (): string => {
      const cluster = host.cluster();
      return cluster === undefined ? '' : poolLocation(cluster, template);
    };
    const { ages } = volumes.mirrors;
    const exists = (disk: DiskSpec): boolean =>
      files.has(pathOf(disk)) && !ages.missing.has(disk.uuid) && !data.hasVanished(volumes.host, disk.uuid);
    const make = (disk: DiskSpec): void => {
      const present = files.get(pathOf(disk));
      if (present !== undefined && present !== disk.size)
        throw new DriverError('exists', `"${pathOf(disk)}" exists with ${present} MiB, not ${disk.size}`);
      files.set(pathOf(disk), disk.size);
      data.create({
        host: isShared(template) ? null : volumes.host,
        disk: disk.uuid,
        path: pathOf(disk),
        ...(usesDiskGate(template) && { store: volumes.mirrors }),
      });
    };
    const contentOf = ({ uuid }: DiskSpec): Content => {
      if (data.hasVanished(volumes.host, uuid)) throw new DriverError('not-found', `no volume of ${uuid}`);
      return data.contentOf(data.find(volumes.host, uuid));
    };
    function delayed<T>(call: 'info' | 'remove', disk: DiskSpec, run: () => Promise<T>): Promise<T> {
      const delay_ms = files.has(pathOf(disk)) ? 0 : volumes.takeDelayMs(call);
      return delay_ms === 0 ? run() : proc.sleep(delay_ms).then(run);
    }
    return {
      capabilities: () => proc.answer(1, () => ({ available: true, reason: '', details: {} })),
      markers: {
        read: (at) => proc.answer(0.5, () => [...markersAt(files, at)]),
        add: (at, marker) => act(() => void markersAt(files, at).add(marker)),
        remove: (at, marker) => act(() => void markersAt(files, at).delete(marker)),
      },
      pools(at = location()) {
        const free_mib = files !== shared_files && volumes.isFull?.() ? 0 : total_disk_mib - usedMib(files);
        const usage = {
          pool: templateOf(template).pool!,
          location: at,
          total_mib: total_disk_mib,
          free_mib,
        };
        return proc.answer(0.5, () => [usage]);
      },
      list: async (at = location()) =>
        [...files.keys()].filter((path) => templateOf(template).pool === null || path.startsWith(`${at}/`)),
      activate: async (disk) => ({ kind: 'file', path: pathOf(disk) }),
      deactivate: async () => undefined,
      generations: simGenerations(proc, volumes.mirrors, exists),
      create: (disk) => act(() => make(disk)),
      copy: async (disk, access, { signal }) => {
        const source = accessPath(access).replace(/^rbd:/, '');
        // The copy appears under its path only when it is complete.
        await proc.sleep(knobs.range(1, 3_000));
        signal.throwIfAborted();
        await act(() => {
          if (!own_files.has(source) && !shared_files.has(source) && !source.startsWith(device_prefix))
            throw new DriverError('not-found', `no "${source}"`);
          const from = diskAt(source);
          if (from !== undefined && data.hasVanished(volumes.host, from))
            throw new DriverError('not-found', `no "${source}"`);
          make(disk);
          if (from === undefined) return;
          data.copy(volumes.host, from, disk.uuid);
          // A disk that moves keeps the beginning of its UUID.
          if (diskSerial(from) === diskSerial(disk.uuid)) volumes.copied?.(from, disk.uuid);
        });
      },
      grow: (disk) =>
        act(() => {
          const present = files.get(pathOf(disk));
          if (present === undefined) throw new DriverError('not-found', `no "${pathOf(disk)}"`);
          files.set(pathOf(disk), Math.max(present, disk.size));
        }),
      // A simulated volume has data only in its first MiB.
      mapData: async (_disk, offset, end) => ({
        end,
        data: offset < mib ? [{ offset, length: Math.min(mib, end) - offset }] : [],
      }),
      hash: (disk, offset, length, block_bytes) =>
        proc.answer(5, () => {
          // A replaced replica differs even from a disk that has never been written.
          const content = ages.spoiled.has(disk.uuid) ? { write: 0, damage: 0xffff_ffff } : contentOf(disk);
          return Array.from({ length: Math.ceil(length / block_bytes) }, (_, at) =>
            hashOf(content, offset + at * block_bytes, block_bytes),
          );
        }),
      // A single byte is read only to test the volume, and takes no time.
      read: (disk, offset, length) =>
        length === 1
          ? Promise.resolve(Buffer.alloc(1))
          : proc.answer(5, () => {
              const [bytes, { write, damage }] = [Buffer.alloc(length), contentOf(disk)];
              if (offset !== 0 || length !== mib) return bytes;
              bytes.writeUInt32BE(write);
              bytes.writeUInt32BE(damage, 4);
              return bytes;
            }),
      write: (disk, offset, bytes) =>
        proc.answer(5, () => {
          if (offset !== 0 || bytes.byteLength !== mib) return;
          const head = Buffer.from(bytes.subarray(0, 8));
          data.overwrite(volumes.host, disk.uuid, {
            write: head.readUInt32BE(),
            damage: head.readUInt32BE(4),
          });
          ages.spoiled.delete(disk.uuid);
        }),
      sync: () => proc.answer(5, () => undefined),
      remove(disk) {
        const decided_ms = volumes.now_ms();
        return delayed('remove', disk, () =>
          act(() => {
            if (files.delete(pathOf(disk))) data.delete(volumes.host, disk.uuid, decided_ms);
            if (usesDiskGate(template)) removeCopy(volumes.mirrors, disk.uuid);
          }),
        );
      },
      rename: (from, to) =>
        act(() => {
          if (files.has(pathOf(to))) throw new DriverError('exists', `"${pathOf(to)}" exists`);
          files.set(pathOf(to), files.get(pathOf(from))!);
          files.delete(pathOf(from));
          renameCopy(volumes.mirrors, from.uuid, to.uuid);
          data.rename(volumes.host, from.uuid, to.uuid, pathOf(to));
        }),
      info: (disk) =>
        delayed('info', disk, () =>
          proc.answer(knobs.range(0.2, 3), () => ({
            exists: exists(disk),
            size: files.get(pathOf(disk)) ?? 0,
            path: pathOf(disk),
          })),
        ),
    };
  }

  function driverOf(template: string): StorageDriver {
    if (isDrbd(template))
      return createSimDrbd({ ...drbd, host, proc }, images(template), { ...volumes, diskAt });
    if (template === 'rbd') return createSimRbd({ ...rbd, host, proc, knobs }, images(template));
    return hasDisks(template) ? images(template) : createDisklessDriver();
  }
  return new Map(template_names.map((name) => [name, driverOf(name)]));
}
