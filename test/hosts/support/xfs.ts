/** A file system with reflinks, for tests and benchmarks. It needs root and loop devices. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Makes a new XFS the temporary directory of this process and its children. The returned function undoes
 * that.
 */
export function useXfs(): () => void {
  const before = tmpdir();
  const scratch = mkdtempSync(join(before, 'x'));
  const mounted = join(scratch, 'm');
  mkdirSync(mounted);
  const script = 'truncate -s 8G image; mkfs.xfs -q image; mount -o loop image m; chmod 1777 m; chmod 755 .';
  execFileSync('sh', ['-ec', script], { cwd: scratch, timeout: 60_000 });
  process.env.TMPDIR = mounted;
  return () => {
    process.env.TMPDIR = before;
    execFileSync('umount', ['--lazy', mounted], { timeout: 60_000 });
    rmSync(scratch, { recursive: true });
  };
}
