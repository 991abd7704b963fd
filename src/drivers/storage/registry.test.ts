import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasDisks, templatesWhere } from '../../config/disk-templates.ts';
import type { Cluster } from '../../config/model.ts';
import { createStorageDrivers } from './registry.ts';
import { storageContract } from './testing/contract.ts';

for (const template of templatesWhere(hasDisks)) {
  storageContract(template, async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'storage-contract-'));
    t.after(() => rm(directory, { recursive: true }));
    const cluster = { file_storage_dir: directory, shared_file_storage_dir: directory } as Cluster;
    return { cluster, driver: createStorageDrivers({ cluster: () => cluster }).get(template)! };
  });
}
