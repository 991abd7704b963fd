/**
 * A signed, flat APT repository of the packages in a directory. It is written beside its final place and then
 * renamed, so a failure leaves the previous repository as it was.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { runTool } from './run-tool.ts';
import { publicKey, sign } from './signing-key.ts';

const package_name = /^skein_.+\.deb$/;
const other_names = [
  'InRelease',
  'LIBRARIES',
  'LICENSES',
  'Packages',
  'SHA256SUMS',
  'SHA256SUMS.asc',
  'skein.asc',
] as const;

/** With a separate origin, unattended-upgrades does not mistake these packages for Debian's. */
const release_fields = ['Origin=Skein', 'Label=Skein'];

export interface Notices {
  /** The table of the bundled libraries. */
  readonly libraries: string;
  /** The texts of their licences. */
  readonly licences: string;
}

export const repositoryIn = (out: string): string => join(out, 'skein-repository');

/** @throws Error if a tool is missing, or if replacing the repository would delete something else. */
export function checkRepository(out: string): void {
  runTool('apt-ftparchive', ['--version']);
  const repository = repositoryIn(out);
  const stats = fs.lstatSync(repository, { throwIfNoEntry: false });
  if (stats === undefined) return;
  const next_step = 'Try: move it away, or choose another directory with --out';
  if (!stats.isDirectory())
    throw new Error(`${repository} is a file or a link, expected a directory\n${next_step}`);
  for (const name of fs.readdirSync(repository))
    if (!package_name.test(name) && !other_names.some((other) => other === name))
      throw new Error(
        `${join(repository, name)} would be lost when the repository is replaced\n${next_step}`,
      );
}

function indexAndSign(dir: string, fingerprint: string, notices: Notices): void {
  const put = (name: (typeof other_names)[number], text: string): void =>
    fs.writeFileSync(join(dir, name), text);
  const index = (...args: string[]): string =>
    runTool('apt-ftparchive', ['--no-md5', '--no-sha1', ...args, '.'], { cwd: dir });
  put('skein.asc', publicKey(fingerprint));
  put('LIBRARIES', notices.libraries);
  put('LICENSES', notices.licences);
  put('Packages', index('packages'));
  put('SHA256SUMS', runTool('sha256sum', fs.readdirSync(dir).sort(), { cwd: dir }));
  put('SHA256SUMS.asc', sign(fingerprint, '--detach-sign', join(dir, 'SHA256SUMS')));
  // The index gets the current date and not that of the commit, because apt silently ignores an index that is
  // older than the one it has.
  put(
    'InRelease',
    index(...release_fields.flatMap((field) => ['-o', `APT::FTPArchive::Release::${field}`]), 'release'),
  );
  put('InRelease', sign(fingerprint, '--clearsign', join(dir, 'InRelease')));
}

/**
 * Writes the repository and returns the file names of its packages. Earlier versions are included, so that a
 * host can downgrade.
 */
export function writeRepository(out: string, fingerprint: string, notices: Notices): readonly string[] {
  checkRepository(out);
  const packages = fs
    .readdirSync(out)
    .filter((name) => package_name.test(name))
    .sort();
  const work = fs.mkdtempSync(join(out, '.repository-'));
  try {
    const fresh = join(work, 'new');
    fs.mkdirSync(fresh);
    for (const name of packages) {
      // Check that the package is complete, because apt-ftparchive would also index a truncated file.
      runTool('dpkg-deb', ['--contents', join(out, name)]);
      fs.copyFileSync(join(out, name), join(fresh, name));
    }
    indexAndSign(fresh, fingerprint, notices);
    // apt and web servers read it as unprivileged users.
    for (const name of fs.readdirSync(fresh)) fs.chmodSync(join(fresh, name), 0o644);
    fs.chmodSync(fresh, 0o755);
    if (fs.existsSync(repositoryIn(out))) fs.renameSync(repositoryIn(out), join(work, 'old'));
    fs.renameSync(fresh, repositoryIn(out));
    return packages;
  } finally {
    fs.rmSync(work, { recursive: true, force: true });
  }
}
