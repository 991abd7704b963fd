/**
 * A file system of its own for what a host keeps on its disks, in memory, so that it can be full without this
 * machine's being so. It lies below the lab's directory: `down` unmounts it as whatever else is mounted
 * there.
 */
import { mkdirSync, readFileSync, statfsSync } from 'node:fs';
import { CliError } from '../runtime/exit-status.ts';
import type { NodeLayout } from './layout.ts';
import type { LabRecord } from './record.ts';
import { runTool } from './run-tool.ts';

const attempts = 20;

function isMounted(dir: string): boolean {
  return readFileSync('/proc/self/mountinfo', 'utf8')
    .split('\n')
    .some((line) => line.split(' ')[4] === dir);
}

/**
 * Before the host's processes start: they see what is mounted by then. Its content outlives their power, not
 * this machine's.
 */
export async function mountOwnDisks({ disk_mib = 0 }: LabRecord, { disk_dir }: NodeLayout): Promise<void> {
  if (disk_mib === 0 || disk_dir === null || isMounted(disk_dir)) return;
  mkdirSync(disk_dir, { recursive: true, mode: 0o700 });
  await runTool(['mount', '-t', 'tmpfs', '-o', `mode=0700,size=${disk_mib}m`, 'skein-lab', disk_dir]);
}

function ownDisks({ disk_mib = 0 }: LabRecord, { name, disk_dir }: NodeLayout) {
  if (disk_mib > 0 && disk_dir !== null) return { disk_mib, disk_dir };
  throw new CliError(
    `cannot fill the disks of ${name}: they are on this machine's own file system`,
    'skein lab down, then skein lab up --disk-size MIB as root',
  );
}

/** From here on nothing that needs another block can be written to the host's disks. */
export async function fillOwnDisks(record: LabRecord, node: NodeLayout): Promise<void> {
  const { disk_dir } = ownDisks(record, node);
  for (let attempt = 1; ; attempt += 1) {
    const { blocks, bfree, bsize } = statfsSync(disk_dir);
    // 0 would be no limit.
    const used_bytes = Math.max(1, blocks - bfree) * bsize;
    try {
      await runTool(['mount', '-o', `remount,size=${used_bytes}`, disk_dir]);
      return;
    } catch (error) {
      // Somebody has written between the two.
      if (attempt === attempts) throw error;
    }
  }
}

/** As much room as in the beginning. */
export async function freeOwnDisks(record: LabRecord, node: NodeLayout): Promise<void> {
  const { disk_dir, disk_mib } = ownDisks(record, node);
  await runTool(['mount', '-o', `remount,size=${disk_mib}m`, disk_dir]);
}
