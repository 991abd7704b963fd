/**
 * Copies disks to a backup target and back. A disk is stored as a chain of qcow2 files: one for the full
 * backup, and one for each incremental backup.
 */

import type { DiskExport } from '../nbd/disk-reader.ts';
import type { DiskAccess } from '../storage/types.ts';
import {
  checksumsName,
  completeChecksums,
  damagedChecksums,
  withChecksumSources,
} from './chain-checksums.ts';
import { createDirectoryStore } from './directory-store.ts';
import { createEncodedStore } from './encoding/encoded-store.ts';
import { keepingReserve } from './keep-reserve.ts';
import { createRelayStore, withSocket } from './relay-store.ts';
import { runTransfer } from './run-transfer.ts';
import { createS3Store } from './s3-store.ts';
import { withServedDisk } from './serve-disk.ts';
import { readBlocks } from './transfer/block-stream.ts';
import type { LoadJob } from './transfer/load.ts';
import type { Saved } from './transfer/save.ts';
import type { BackupStoreDriver, BlockConsumer, Endpoint, Layer, Series, TransferTask } from './types.ts';

/** Reads the files from the oldest to the newest, so that later data replaces earlier data. */
async function readChain(
  { store, folder }: Series,
  chain: readonly Layer[],
  disk: Pick<LoadJob, 'size_bytes' | 'to' | 'clear_bytes' | 'is_thin'>,
  task: TransferTask,
  first = 0,
): Promise<void> {
  const total_bytes = chain.slice(first).reduce((sum, { size_bytes }) => sum + size_bytes, 0);
  let before_bytes = 0;
  for (const [at, layer] of chain.entries()) {
    if (at < first) continue;
    const job = {
      ...disk,
      size_bytes: layer.disk_bytes ?? disk.size_bytes,
      layer,
      backing: chain[at - 1]?.name ?? null,
      ...(at > 0 && { clear_bytes: 0 }),
    };
    const progress = (done_bytes: number) => task.progress(before_bytes + done_bytes, total_bytes);
    await store
      .withReader(
        folder,
        layer.name,
        (from) => runTransfer({ load: { ...job, from } }, { ...task, progress }),
        layer.stored?.suffix ?? '',
      )
      .catch((error: Error) => {
        error.message = `${folder}/${layer.name}: ${error.message}`;
        throw error;
      });
    before_bytes += layer.size_bytes;
  }
}

function withExport<T>(
  access: DiskAccess,
  { signal }: TransferTask,
  use: (from: DiskExport) => Promise<T>,
): Promise<T> {
  return access.kind === 'uri' && access.capture
    ? use(access.capture)
    : withServedDisk(access, { writable: false, signal }, use);
}

function withConsumer<T>(consume: BlockConsumer, use: (to: Endpoint) => Promise<T>): Promise<T> {
  return withSocket((socket) => consume(readBlocks(socket.iterator({ destroyOnReturn: false }))), use);
}

export const backup_store_driver: BackupStoreDriver = {
  directory: createDirectoryStore,
  s3: createS3Store,
  relay: createRelayStore,
  encoded: createEncodedStore,
  completeChecksums,
  damagedChecksums,

  async save({ access, size_bytes, changes = null }, series, name, task, format = 1) {
    const { store, folder } = series;
    const saveFrom = (from: DiskExport) =>
      withChecksumSources(series, changes?.checksums ?? [], (earlier) =>
        store.withWriter(folder, checksumsName(name), (checksums_to) =>
          store.withWriter(folder, name, (to) =>
            keepingReserve(task, (watched) =>
              runTransfer(
                { save: { from, size_bytes, changes, earlier, format, to, checksums_to } },
                watched,
              ),
            ),
          ),
        ),
      );
    const saved = await withExport(access, task, saveFrom);
    const { checksums, stored_bytes, ...file } = saved as Saved;
    const stored = store.suffix && { stored: { suffix: store.suffix, size_bytes: stored_bytes } };
    return { name, ...file, ...stored, checksums: { name: checksumsName(name), ...checksums } };
  },

  async saveBlocks({ access, size_bytes, changes = null }, series, name, { consume, end_cluster }, task) {
    const saved = await withExport(access, task, (from) =>
      withChecksumSources(series, changes?.checksums ?? [], (earlier) =>
        series.store.withWriter(series.folder, name, (to) =>
          withConsumer(consume, (blocks_to) => {
            const blocks = { to: blocks_to, end_cluster };
            return runTransfer(
              { save: { from, size_bytes, changes, earlier, format: 1, to, checksums_to: null, blocks } },
              task,
            );
          }),
        ),
      ),
    );
    const { checksums, stored_bytes: _stored, ...file } = saved as Saved;
    return { name, ...file, checksums: { name: checksumsName(name), ...checksums } };
  },

  async sendRest({ access, size_bytes, changes = null }, first_cluster, consume, task) {
    await withExport(access, task, (from) =>
      withConsumer(consume, (to) =>
        runTransfer({ rest: { from, size_bytes, changes, to, first_cluster } }, task),
      ),
    );
  },

  async assemble(assemble, task) {
    await runTransfer({ assemble }, task);
  },

  digest: (from, checksums, size_bytes, task) =>
    withChecksumSources(from, checksums, (chain) =>
      runTransfer({ digest: { chain, size_bytes } }, task).then(String),
    ),

  differences(series, layers, disk, part, task) {
    const files = layers.map(({ checksums }) => checksums!);
    return withServedDisk(disk, { writable: false, signal: task.signal }, (from) =>
      withChecksumSources(series, files, (chain) =>
        runTransfer({ differences: { from, chain, part } }, task).then(Number),
      ),
    );
  },

  check: (from, chain, size_bytes, task, first) =>
    readChain(from, chain, { size_bytes, to: null, clear_bytes: 0 }, task, first),

  load: (from, chain, size_bytes, disk, task) =>
    withServedDisk(disk.access, { writable: true, signal: task.signal, admit: disk.admit }, async (to) => {
      await disk.opened?.();
      const clear_bytes = disk.is_new ? 0 : disk.size_bytes;
      const { is_thin = false } = disk;
      await readChain(from, chain, { size_bytes, to, clear_bytes, is_thin }, task, disk.first);
    }),
};
