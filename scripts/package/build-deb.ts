/**
 * `npm run package`: builds the Debian package and prints its path. With a signing key, it also writes an APT
 * repository. The package does not depend on the time, the directory or the user of the build.
 *
 * /usr/lib/skein has the layout of a checkout, and that layout must not change. A running keeper outlives
 * upgrades, and starts node_modules/node-linux-ARCH/bin/node and dist/agent.mjs by the paths that it was
 * given.
 */
import { createHash } from 'node:crypto';
import {
  chmodSync,
  cpSync,
  existsSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { gzipSync } from 'node:zlib';
import { nodeVersionWarning } from '../../src/node/base/host/node-version.ts';
import { buildVersion, debianVersion } from '../build-version.mjs';
import { buildCopy, sourceDate } from './clean-build.ts';
import { hostFiles, manifestOf, node_package } from './host-files.ts';
import { bundledLibraries, libraryTable, licence_separator, licenceTexts } from './licences.ts';
import { manPages } from './man-pages.ts';
import { checkRepository, type Notices, repositoryIn, writeRepository } from './repository.ts';
import { runTool } from './run-tool.ts';
import { findSigningKey } from './signing-key.ts';

const root = join(import.meta.dirname, '../..');
const version = debianVersion(buildVersion(root));

const usage = `Usage: npm run package -- [options]

  --sign-key <key>         also write an APT repository of all packages in --out, signed with this key of gpg
                           (a name, an address or a fingerprint)
  --node-dir <dir>         take bin/node and LICENSE from this unpacked Node release (default: the pinned Node)
  --deb-version <version>  version of the package (default: ${version})
  --out <dir>              where to write the package and skein-repository/ (default: build)
`;

const lib = 'usr/lib/skein';
// Bundles contain the relative paths of their libraries, so they are always built at the same depth below the
// checkout.
mkdirSync(join(root, 'build'), { recursive: true });
const work = mkdtempSync(join(root, 'build/.package-'));
const stage = join(work, 'stage');

const read = (path: string): string => readFileSync(resolve(root, path), 'utf8');

/** The path in the package's tree, with its directory created. */
function staged(path: string): string {
  mkdirSync(dirname(join(stage, path)), { recursive: true });
  return join(stage, path);
}

function copy(from: string, to: string, skip = /^$/): void {
  const filter = (path: string): boolean => !skip.test(relative(root, path));
  cpSync(resolve(root, from), staged(to), { recursive: true, dereference: true, filter });
}

const put = (path: string, content: string | Buffer): void => writeFileSync(staged(path), content);
const link = (target: string, path: string): void =>
  symlinkSync(relative(dirname(path), target), staged(path));

function checkedNodeVersion(node_dir: string): string {
  for (const file of [join(node_dir, 'bin/node'), join(node_dir, 'LICENSE')])
    if (!existsSync(file)) throw new Error(`${file} does not exist: expected an unpacked Node release`);
  const node = join(node_dir, 'bin/node');
  const node_version = runTool(node, ['--version']).trim();
  const warning = nodeVersionWarning(node_version);
  if (warning !== null) throw new Error(`${node}: ${warning}`);
  return node_version.replace(/^v/, '');
}

function stagePrograms(node_dir: string): void {
  copy(join(node_dir, 'bin/node'), join(lib, node_package, 'bin/node'));
  const built = join(work, 'sources');
  buildCopy(root, built);
  for (const path of hostFiles(built)) copy(join(built, path), join(lib, path));
  // Terraform and OpenTofu both search this directory without any configuration.
  renameSync(join(built, 'dist/terraform'), staged('usr/share/terraform/plugins'));
  // Ganeti's command names go into a private directory. Debian's Ganeti packages own them in /usr/bin and
  // /usr/sbin, and are still installed during a move from Ganeti.
  for (const [name, target] of Object.entries(manifestOf(root).bin))
    link(join(lib, target), name.startsWith('skein') ? `usr/bin/${name}` : `${lib}/ganeti/${name}`);
}

function stageService(): void {
  // Debian 12's helpers look for units in /lib; on later releases that is a link to /usr/lib.
  put(
    'lib/systemd/system/skeind.service',
    read('scripts/skeind.service').replaceAll('/usr/local/bin/', '/usr/bin/'),
  );
  copy('scripts/package/skeind.conf', 'etc/skein/skeind.conf');
  copy('scripts/package/guest-disks.rules', 'lib/udev/rules.d/62-skein-guest-disks.rules');
  copy('scripts/package/needrestart.conf', 'etc/needrestart/conf.d/skein.conf');
}

/** The licences of Skein, of Node and of every library that is bundled or copied. */
function noticesFor(node_dir: string): Notices {
  const node = { name: 'Node.js', version: checkedNodeVersion(node_dir), licence: 'MIT', dir: node_dir };
  const libraries = [node, ...bundledLibraries(root)];
  return {
    libraries: libraryTable(libraries),
    licences: [`Skein\n\n${read('LICENSE')}`, licenceTexts(libraries)].join(licence_separator),
  };
}

async function stageDocumentation(notices: Notices): Promise<void> {
  const env = { ...process.env, NODE_COMPILE_CACHE: join(work, 'cache') };
  const output = (program: string, ...args: string[]): string =>
    runTool(join(stage, lib, program), args, { env });
  const completions = {
    bash: 'usr/share/bash-completion/completions/skein',
    zsh: 'usr/share/zsh/vendor-completions/_skein',
    fish: 'usr/share/fish/vendor_completions.d/skein.fish',
  };
  for (const [shell, path] of Object.entries(completions))
    put(path, output('bin/skein', 'completion', shell));
  for (const [path, page] of await manPages(output('bin/skeind', '--help')))
    put(`usr/share/man/${path}.gz`, gzipSync(page));
  copy('docs', 'usr/share/doc/skein');
  copy('terraform/example/main.tf', 'usr/share/skein/terraform/example/main.tf');
  copy('monitoring', 'usr/share/skein/monitoring', /\.test\.yml$/);
  put('usr/share/doc/skein/changelog.gz', gzipSync(read('CHANGELOG.md')));
  put('usr/share/doc/skein/copyright', notices.licences);
  put('usr/share/doc/skein/LIBRARIES', notices.libraries);
}

const stagedPaths = (): string[] => readdirSync(stage, { recursive: true, encoding: 'utf8' }).sort();

/** Writes the control files. This must come last, because they record the checksums and the size. */
function stageControl(deb_version: string, architecture: string): void {
  const sums: string[] = [];
  let size_kib = 0;
  for (const path of stagedPaths()) {
    const stats = lstatSync(join(stage, path));
    // Count 1 KiB for anything but a file, because the size of a directory depends on the file system.
    size_kib += stats.isFile() ? Math.ceil(stats.size / 1024) : 1;
    if (stats.isFile() && !path.startsWith('etc/'))
      sums.push(
        `${createHash('md5')
          .update(readFileSync(join(stage, path)))
          .digest('hex')}  ${path}\n`,
      );
  }
  copy('scripts/package/debian', 'DEBIAN');
  const control = read('scripts/package/debian/control')
    .replace('@VERSION@', deb_version)
    .replace('@ARCHITECTURE@', architecture)
    .replace('@SIZE@', String(size_kib));
  put('DEBIAN/control', control);
  put('DEBIAN/md5sums', sums.join(''));
  for (const script of ['postinst', 'prerm', 'postrm']) chmodSync(join(stage, 'DEBIAN', script), 0o755);
}

/** Writes the package, whole or not at all, with modes and times that do not depend on the builder. */
function pack(file: string, date_s: number): void {
  for (const path of ['.', ...stagedPaths()].map((name) => join(stage, name))) {
    const stats = lstatSync(path);
    if (!stats.isSymbolicLink()) chmodSync(path, stats.mode & 0o100 ? 0o755 : 0o644);
    lutimesSync(path, date_s, date_s);
  }
  const partial = `${file}.${process.pid}`;
  const env = { ...process.env, SOURCE_DATE_EPOCH: String(date_s) };
  try {
    runTool('dpkg-deb', ['--root-owner-group', '-Zzstd', '--build', stage, partial], { env });
    renameSync(partial, file);
  } finally {
    rmSync(partial, { force: true });
  }
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      'sign-key': { type: 'string' },
      'node-dir': { type: 'string', default: join(root, node_package) },
      'deb-version': { type: 'string', default: version },
      out: { type: 'string', default: join(root, 'build') },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) {
    process.stdout.write(usage);
    return;
  }
  // npm runs scripts in the checkout, but relative paths refer to the directory where the user typed the
  // command.
  const given = (path: string): string => resolve(process.env['INIT_CWD'] ?? '.', path);
  const [out, node_dir] = [given(values.out), given(values['node-dir'])];
  const architecture = runTool('dpkg', ['--print-architecture']).trim();
  const file = join(out, `skein_${values['deb-version']}_${architecture}.deb`);

  // Check the arguments first, so that mistakes are reported before the long build.
  runTool('dpkg', ['--validate-version', '--', values['deb-version']]);
  const key = values['sign-key'] === undefined ? null : findSigningKey(values['sign-key']);
  if (key !== null) checkRepository(out);
  const notices = noticesFor(node_dir);
  const date_s = sourceDate(root);
  mkdirSync(out, { recursive: true });

  stagePrograms(node_dir);
  stageService();
  await stageDocumentation(notices);
  stageControl(values['deb-version'], architecture);
  pack(file, date_s);
  // Scripts read the package's path from the standard output, so nothing else goes there.
  if (key === null) {
    if (existsSync(repositoryIn(out)))
      console.error(
        `${repositoryIn(out)} was not updated, because that needs --sign-key. See docs/guide/packages.md.`,
      );
  } else {
    const packages = writeRepository(out, key, notices);
    console.error(
      `Wrote ${repositoryIn(out)} with ${packages.join(', ')}.\nIt is signed with the key ${key}.`,
    );
  }
  console.log(file);
}

try {
  await main();
} catch (error) {
  const { message } = error as Error;
  console.error(
    `package: ${message}${message.includes('\nTry: ') ? '' : '\nTry: npm run package -- --help'}`,
  );
  process.exitCode = 1;
} finally {
  rmSync(work, { recursive: true, force: true });
}
