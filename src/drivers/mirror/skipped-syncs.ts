/**
 * Handles the NBD exports of secondary replicas that releases up to 0.2.0 started, which rely on QEMU's
 * handling of FUA (force unit access) writes. With QEMU 10 or later, they acknowledge some writes without a
 * sync (see storage/without-fua.ts). A power cut may therefore have lost such writes on a replica that counts
 * as in sync.
 */
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readJson, writeDurableJson } from '../process/durable-file.ts';
import { findProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import type { ProcessKeeper } from '../process/types.ts';
import { endExport, fuaExports } from './replica-exports.ts';
import { syncReplica } from './settle.ts';
import type { SkippedSyncs, Suspects } from './types.ts';

const version_timeout_ms = 30_000;

/** @param inTurn Runs a call while no other call uses that disk's export. */
export function createSkippedSyncs(
  { data_dir, keeper }: { readonly data_dir: string; readonly keeper: ProcessKeeper },
  inTurn: (disk: string, act: () => Promise<void>) => Promise<void>,
): SkippedSyncs {
  const path = join(data_dir, 'suspects.json');
  // A host without `data_dir` has never exported a replica, because the first use of a mirrored disk stores a
  // key there.
  const is_new_host = !existsSync(data_dir);
  async function storeSuspects(disks: Suspects): Promise<void> {
    await mkdir(data_dir, { recursive: true, mode: 0o700 });
    await writeDurableJson(path, { version: 1, disks });
  }
  return {
    storeSuspects,

    async isQemuAffected() {
      const program = await findProgram('qemu-storage-daemon');
      if (program === null) return false;
      const { stdout } = await runCommand([program, '--version'], { timeout_ms: version_timeout_ms });
      // A version that cannot be read counts as affected.
      return !(Number(/version (\d+)\./.exec(stdout)?.[1]) < 10);
    },

    exports: () => fuaExports(keeper),

    async endExport(disk, replica_path) {
      await inTurn(disk, async () => {
        if ((await fuaExports(keeper)).includes(disk)) await endExport(keeper, disk);
      });
      // Sync outside the disk's queue, so that the next export can start meanwhile and the guest does not
      // wait for the sync.
      await syncReplica(replica_path);
    },

    async suspects() {
      // A damaged file is treated as missing, which only causes the disks to be compared again.
      const stored = (await readJson(path).catch(() => null)) as { readonly disks?: Suspects } | null;
      if (stored?.disks !== undefined || !is_new_host) return stored?.disks ?? null;
      await storeSuspects({});
      return {};
    },
  };
}
