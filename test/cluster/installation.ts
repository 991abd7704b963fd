/**
 * Installs the files of the Debian package into a temporary directory for tests. Unlike a checkout, it has no
 * sources or libraries that could hide a missing file.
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

/**
 * Hard-links a file, or copies it if that fails. A link is safe, because a build replaces files and never
 * writes into them.
 */
function linkOrCopy(from: string, to: string): void {
  try {
    linkSync(realpathSync(from), to);
  } catch (error) {
    // ENOENT means that this was the temporary file of a concurrent build, which can be skipped.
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
  // Node is linked symbolically, because it is too large to copy to another file system.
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
    // Sandboxed guests run as other users, who must be able to run programs from this directory.
    chmodSync(dir, 0o755);
    install(dir);
    installation = dir;
    process.env['SKEIN_TEST_INSTALLATION'] = dir;
  }
  return join(installation, 'bin', program);
}
