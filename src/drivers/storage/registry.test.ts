import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { poolOf, templatesWhere } from '../../config/disk-templates.ts';
import type { Cluster } from '../../config/model.ts';
import { createStorageDrivers } from './registry.ts';
import { storageContract } from './testing/contract.ts';

// Templates that need a volume group run the contract in test/hosts.
for (const template of templatesWhere((name) => poolOf(name)?.setting?.endsWith('_dir') === true)) {
  storageContract(template, async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'storage-contract-'));
    t.after(() => rm(directory, { recursive: true }));
    const cluster = { file_storage_dir: directory, shared_file_storage_dir: directory } as Cluster;
    return {
      cluster,
      driver: createStorageDrivers({
        cluster: () => cluster,
        nodeUuid: () => 'n1',
        diskParams: () => ({}),
      }).get(template)!,
    };
  });
}
