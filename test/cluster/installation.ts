/**
 * Tests run the files of the Debian package, from a place without the sources and libraries that a checkout
 * would lend them.
 */
import {
  chmodSync,
  copyFileSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { packageRoot } from '../../cli/lab/host.ts';
import { hostFiles, node_package } from '../../scripts/package/host-files.ts';

/** A hard link keeps its contents, because a build replaces files and never writes into them. */
function linkOrCopy(from: string, to: string): void {
  try {
    linkSync(realpathSync(from), to);
  } catch (error) {
    // The temporary file of another build is gone.
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') copyFileSync(from, to);
  }
}

/**
 * Fills a directory as the package fills /usr/lib/skein. Replace its files by renaming, because they may be
 * hard links.
 */
export function install(dir: string): void {
  const root = packageRoot();
  for (const path of hostFiles(root)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    linkOrCopy(join(root, path), join(dir, path));
  }
  // Node is too large for a copy on another file system.
  mkdirSync(join(dir, node_package, 'bin'), { recursive: true });
  symlinkSync(join(root, node_package, 'bin/node'), join(dir, node_package, 'bin/node'));
  // With this empty directory, bin/skein keeps its compiled code here, and not in the user's home.
  mkdirSync(join(dir, 'src'));
}

let installation: string | null = null;

/**
 * The path of a program in this process's own installation, which the first call creates and the exit
 * removes. From then on, labs also start their hosts from there after a power cut.
 */
export function installed(program: 'skein' | 'skeind'): string {
  if (installation === null) {
    const dir = mkdtempSync(join(realpathSync(tmpdir()), 'skein-installed-'));
    process.once('exit', () => rmSync(dir, { recursive: true, force: true }));
    // The users of sandboxed guests run programs from it.
    chmodSync(dir, 0o755);
    install(dir);
    installation = dir;
    process.env['SKEIN_TEST_INSTALLATION'] = dir;
  }
  return join(installation, 'bin', program);
}
