/**
 * Ext4 on a device whose cache flush is slow, for benchmarks. Cached writes go to the real page cache, and do
 * not wait for a sync. There is no journal, so that each sync costs one flush.
 */
import { mkdirSync, mkdtempSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runTool } from '../../cli/lab/run-tool.ts';
import { mountVolatileDisk } from './volatile-disk.ts';

export interface SlowDisk {
  /** Also deletes the data. No file may be open. */
  unmount(): Promise<void>;
}

/** Mounts an empty file system of 8 GiB. */
export async function mountSlowDisk(
  mountpoint: string,
  options: { readonly sync_delay_ms: number },
): Promise<SlowDisk> {
  const dir = mkdtempSync(join(tmpdir(), 'skein-slow-'));
  const device = await mountVolatileDisk(dir, options);
  const removeDevice = async (): Promise<void> => {
    await device.unmount();
    rmdirSync(dir);
  };
  try {
    const image = join(dir, 'image');
    mkdirSync(mountpoint, { recursive: true });
    await runTool(['mkfs.ext4', '-q', '-O', '^has_journal', '-N', '1024', '-E', 'nodiscard', image, '8G']);
    await runTool(['mount', '-o', 'loop,noinit_itable', image, mountpoint]);
  } catch (error) {
    await removeDevice();
    throw error;
  }
  return {
    async unmount() {
      await runTool(['umount', mountpoint], { timeout_ms: 60_000 }).finally(removeDevice);
    },
  };
}
