/** The storage contract on real LVM. test/hosts/lvm.test.ts runs it inside a host that has the empty volume group `contract`. */
import { execFileSync } from 'node:child_process';
import type { Cluster } from '../../../src/config/model.ts';
import { createStorageDrivers } from '../../../src/drivers/storage/registry.ts';
import { storageContract } from '../../../src/drivers/storage/testing/contract.ts';

const cluster = { volume_group_name: 'contract' } as Cluster;

storageContract('plain', async (t) => {
  t.after(() => execFileSync('lvremove', ['--yes', 'contract'], { timeout: 60_000 }));
  return {
    cluster,
    driver: createStorageDrivers({
      cluster: () => cluster,
      nodeUuid: () => 'n1',
      diskParams: () => ({}),
    }).get('plain')!,
  };
});
