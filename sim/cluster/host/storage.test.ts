import { hasDisks, templateOf, templatesWhere } from '../../../src/config/disk-templates.ts';
import type { Cluster } from '../../../src/config/model.ts';
import { storageContract } from '../../../src/drivers/storage/testing/contract.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { World } from '../world.ts';
import { SimCeph } from './ceph.ts';
import { type DrbdDeps, isDrbd } from './drbd/driver.ts';
import type { SimProcess } from './sim-process.ts';
import { createSimStorage } from './storage.ts';

// The contract is not about time, so everything is answered at once.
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

// DRBD needs two hosts: see drbd/drbd.test.ts. The contract creates volumes, which a template that only adopts them cannot.
for (const template of templatesWhere(
  (name) => hasDisks(name) && !isDrbd(name) && templateOf(name).adoption !== 'only',
)) {
  storageContract(
    template,
    async () => {
      const drivers = createSimStorage(
        { cluster: () => cluster, nodeUuid: () => 'n1', diskParams: () => ({}) },
        proc,
        knobs,
        new Map(),
        new Map(),
        () => undefined,
        { net: {}, here: {} } as DrbdDeps,
        { ceph: new SimCeph({} as World), host_name: 'n1' },
      );
      return { cluster, driver: drivers.get(template)! };
    },
    { has_data: false },
  );
}
