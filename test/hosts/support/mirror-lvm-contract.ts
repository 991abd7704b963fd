/**
 * The storage contract for mirrored disks on LVM. test/hosts/mirror-lvm.test.ts runs it inside a host with
 * the empty volume group `xenvg`.
 */
import { execFileSync } from 'node:child_process';
import type { Cluster } from '../../../src/config/model.ts';
import { createStorageDrivers } from '../../../src/drivers/storage/registry.ts';
import { storageContract } from '../../../src/drivers/storage/testing/contract.ts';

const cluster = { volume_group_name: 'xenvg' } as Cluster;

storageContract(
  'mirror',
  async (t) => {
    t.after(() => execFileSync('lvremove', ['--yes', 'xenvg'], { timeout: 60_000 }));
    const drivers = createStorageDrivers({
      cluster: () => cluster,
      nodeUuid: () => 'n1',
      diskParams: () => ({}),
    });
    // The driver of plain lists and measures the volume group for both templates.
    const { list, pools, capabilities } = drivers.get('plain')!;
    return { cluster, driver: { ...drivers.get('mirror')!, list, pools, capabilities } };
  },
  { volumes: 'plain' },
);
