import { hasDisks, templateOf, templatesWhere } from '../../../src/config/disk-templates.ts';
import type { Cluster } from '../../../src/config/model.ts';
import { storageContract } from '../../../src/drivers/storage/testing/contract.ts';
import type { DiskSpec, StorageDriver } from '../../../src/drivers/storage/types.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { World } from '../world.ts';
import { SimCeph } from './ceph.ts';
import { isDrbd } from './drbd/driver.ts';
import { DrbdNet, type DrbdObserver, type DrbdWorld } from './drbd/net.ts';
import type { DrbdDeps } from './drbd/replication.ts';
import type { Kernel } from './kernel.ts';
import { newMirrorStore } from './mirror.ts';
import type { SimProcess } from './sim-process.ts';
import { createSimStorage } from './storage.ts';
import { VolumeData } from './volume-data.ts';

// The storage contract does not test timing, so this fake process answers without delay.
const proc = {
  answer: async <T>(_delay_ms: number, act: () => T): Promise<T> => act(),
  sleep: async () => undefined,
} as unknown as SimProcess;
const knobs = { range: (least: number) => least } as unknown as Knobs;
const cluster = {
  file_storage_dir: '/srv',
  shared_file_storage_dir: '/shared',
  volume_group_name: 'xenvg',
} as Cluster;

/** A host whose fence-peer handler always allows it to write alone. */
function drbdHost(): Pick<DrbdDeps, 'net' | 'here'> {
  const time = { after: () => undefined, sleep: async () => undefined };
  const world = { time, fork: () => ({ ...knobs, chance: () => false }), mirrors: { failing: new Map() } };
  const observer = { filled: () => undefined, promoted: () => undefined };
  const net = new DrbdNet(world as unknown as DrbdWorld, observer as unknown as DrbdObserver);
  net.booted({ host: 'n1', on: true, guests: new Map(), whenOn: (act: () => void) => act() } as Kernel, '');
  return { net, here: Object.assign(net.hosts.get('n1')!, { askAgent: async () => true }) };
}

/** Does what a job and the peer would do for a new DRBD disk: it gets a `logical_id`, and its first sync. */
function withoutPeer(driver: StorageDriver, { here }: Pick<DrbdDeps, 'here'>): StorageDriver {
  const named = (disk: DiskSpec) => ({ ...disk, logical_id: ['n1', 'n2', disk.index, disk.index, 0, ''] });
  return {
    ...driver,
    async create(disk) {
      await driver.create(named(disk));
      here.volumes.get(disk.uuid)!.consistent = true;
    },
    copy: (disk, source, options) => driver.copy(named(disk), source, options),
    remove: (disk) => driver.remove(named(disk)),
    activate: (disk, use) => driver.activate(named(disk), use),
    deactivate: (disk) => driver.deactivate(named(disk)),
  };
}

// Templates that can only adopt existing volumes are left out, because the contract tests create volumes.
for (const template of templatesWhere((name) => hasDisks(name) && templateOf(name).adoption !== 'only')) {
  storageContract(
    template,
    async () => {
      const drbd = drbdHost();
      const data = new VolumeData({ now_ms: () => 0, drbdHolds: () => 'all', destroyed: () => undefined });
      const drivers = createSimStorage(
        { cluster: () => cluster, nodeUuid: () => 'n1', diskParams: () => ({}) },
        proc,
        knobs,
        new Map(),
        new Map(),
        { mirrors: newMirrorStore(), host: 'n1', data, now_ms: () => 0, takeDelayMs: () => 0 },
        drbd,
        { ceph: new SimCeph(() => ({}) as World), host_name: 'n1' },
      );
      const driver = drivers.get(template)!;
      return { cluster, driver: isDrbd(template) ? withoutPeer(driver, drbd) : driver };
    },
    { has_data: false },
  );
}
