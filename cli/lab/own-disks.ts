/**
 * Gives each host of a lab (a test cluster on one machine) its own in-memory file system for its local disks,
 * so that it can be filled without filling this machine's disk. It is mounted below the lab's directory, so
 * `skein lab down` unmounts it along with any other mounts there.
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
 * Mounts the host's file system. Call this before the host's processes start, because they see only the
 * mounts that exist by then. The content survives a simulated power loss of the host, but not a reboot of
 * this machine.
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

/** Shrinks the host's file system to its used size, so that any write that needs another block fails. */
export async function fillOwnDisks(record: LabRecord, node: NodeLayout): Promise<void> {
  const { disk_dir } = ownDisks(record, node);
  for (let attempt = 1; ; attempt += 1) {
    const { blocks, bfree, bsize } = statfsSync(disk_dir);
    // A size of 0 would mean no limit.
    const used_bytes = Math.max(1, blocks - bfree) * bsize;
    try {
      await runTool(['mount', '-o', `remount,size=${used_bytes}`, disk_dir]);
      return;
    } catch (error) {
      // Retry, because the remount fails if more data was written after the size was measured.
      if (attempt === attempts) throw error;
    }
  }
}

/** Restores the original size of the host's file system. */
export async function freeOwnDisks(record: LabRecord, node: NodeLayout): Promise<void> {
  const { disk_dir, disk_mib } = ownDisks(record, node);
  await runTool(['mount', '-o', `remount,size=${disk_mib}m`, disk_dir]);
}
