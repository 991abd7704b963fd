/**
 * Opens, checks and rebuilds the checksum files of a backup chain, which is a full backup and the incremental
 * backups that build on it.
 */

import { because, withInfo } from '../../errors/error-info.ts';
import { DriverError } from '../types.ts';
import { runTransfer } from './run-transfer.ts';
import type { ChecksumSource, Written } from './transfer/checksum-file.ts';
import type { BackupStoreDriver, HashedFile, Layer, Series, TransferTask } from './types.ts';

/** The name of the checksum file that is written together with a qcow2 file. */
export const checksumsName = (name: string): string => `${name}.sums`;

/**
 * Rethrows the error, with the reason `bad-checksums` if the system says that this checksum file is missing.
 */
export function rethrowForChecksums(error: Error, name: string): never {
  const is_missing = error.message.includes('ENOENT') && error.message.includes(name);
  throw is_missing ? withInfo(error, because('bad-checksums')) : error;
}

/**
 * Runs `use` with a source for each checksum file. Nothing is downloaded until the transfer process opens a
 * source.
 */
export function withChecksumSources<T>(
  series: Series,
  [file, ...rest]: readonly HashedFile[],
  use: (sources: readonly ChecksumSource[]) => Promise<T>,
): Promise<T> {
  if (file === undefined) return use([]);
  return series.store
    .withReader(series.folder, file.name, (from) =>
      withChecksumSources(series, rest, (others) => use([{ from, file }, ...others])),
    )
    .catch((error: Error) => rethrowForChecksums(error, file.name));
}

/**
 * Returns the error if it may be the fault of this one file. Rethrows a cancellation or a timeout, which
 * would also stop any other transfer.
 */
function faultOfFile(error: Error, task: TransferTask): Error {
  if (task.signal.aborted || (error instanceof DriverError && error.code === 'timeout')) throw error;
  return error;
}

async function hasChecksums(
  { store, folder }: Series,
  { checksums: file, stored }: Layer,
  task: TransferTask,
): Promise<boolean> {
  if (file === undefined) return false;
  const checked = store.withReader(
    folder,
    file.name,
    (from) => runTransfer({ checksums: { from, file } }, task),
    stored?.suffix ?? '',
  );
  return (await checked.catch((error: Error) => faultOfFile(error, task))) === null;
}

export const damagedChecksums: BackupStoreDriver['damagedChecksums'] = async (series, chain, task) => {
  const names: string[] = [];
  for (const layer of chain)
    if (layer.checksums && !(await hasChecksums(series, layer, task))) names.push(layer.checksums.name);
  return names;
};

export const completeChecksums: BackupStoreDriver['completeChecksums'] = async (
  series,
  chain,
  size_bytes,
  prefix,
  task,
) => {
  const { store, folder } = series;
  const complete = [...chain];
  for (const [at, layer] of chain.entries()) {
    if (await hasChecksums(series, layer, task)) continue;
    const name = checksumsName(`${prefix}.${at}`);
    const job = {
      layer,
      size_bytes: layer.disk_bytes ?? size_bytes,
      backing: chain[at - 1]?.name ?? null,
      to: null,
      clear_bytes: 0,
    };
    const written = await store
      .withWriter(folder, name, (checksums_to) =>
        store.withReader(folder, layer.name, (from) =>
          runTransfer({ load: { ...job, from, checksums_to } }, task),
        ),
      )
      .catch((error: Error) => faultOfFile(error, task));
    if (written instanceof Error)
      return `the checksums of ${layer.name} cannot be computed: ${written.message.slice(0, 200)}`;
    complete[at] = { ...layer, checksums: { name, ...(written as Written) } };
  }
  return complete;
};
