/**
 * `npm run package`: builds the Debian package from dist/ and node_modules, and prints its path.
 * /usr/lib/skein has the layout of a checkout. It must keep it: a running keeper outlives upgrades and starts
 * node_modules/node-linux-ARCH/bin/node and dist/agent.mjs by the paths it was given.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { gzipSync } from 'node:zlib';
import { nodeVersionWarning } from '../../src/node/base/host/node-version.ts';
import { buildVersion, debianVersion } from '../build-version.mjs';
import { libraryLicences, licence_separator } from './licences.ts';
import { manPages } from './man-pages.ts';

interface Manifest {
  readonly bin: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
}

const root = join(import.meta.dirname, '../..');
const version = debianVersion(buildVersion(root));

const usage = `Usage: npm run package -- [options]

  --node-dir <dir>         take bin/node and LICENSE from this unpacked Node release (default: the pinned Node)
  --deb-version <version>  version of the package (default: ${version})
  --out <dir>              where to write the package (default: build)
`;

const lib = 'usr/lib/skein';
const node_package = `node_modules/node-linux-${process.arch}`;
const stage = mkdtempSync(join(tmpdir(), 'skein-deb-'));

const read = (path: string): string => readFileSync(resolve(root, path), 'utf8');
const manifestOf = (dir: string): Manifest => JSON.parse(read(join(dir, 'package.json'))) as Manifest;
const output = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: 'utf8', timeout: 600_000, stdio: ['ignore', 'pipe', 'inherit'] });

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

/** Copies a module that is not bundled, and those it needs, without C++ sources and other platforms' binaries. */
function copyModule(name: string): void {
  const dir = `node_modules/${name}`;
  if (existsSync(join(stage, lib, dir))) return;
  copy(
    dir,
    join(lib, dir),
    new RegExp(`/classic-level/deps$|/prebuilds/(?!linux-${process.arch})|\\.musl\\.node$`),
  );
  const { dependencies = {}, optionalDependencies = {} } = manifestOf(dir);
  for (const needed of Object.keys({ ...dependencies, ...optionalDependencies })) {
    const nested = existsSync(join(root, dir, 'node_modules', needed));
    const left_out = needed in optionalDependencies && !existsSync(join(root, 'node_modules', needed));
    if (!nested && !left_out) copyModule(needed);
  }
}

function stagePrograms(node_dir: string): void {
  const node = join(node_dir, 'bin/node');
  if (!existsSync(node)) throw new Error(`${node} does not exist: expected an unpacked Node release`);
  const warning = nodeVersionWarning(output(node, '--version').trim());
  if (warning !== null) throw new Error(`${node}: ${warning}`);
  copy(node, join(lib, node_package, 'bin/node'));
  for (const part of ['bin', 'dist', 'package.json'])
    copy(part, join(lib, part), /^dist\/(cache|terraform)$/);
  // Terraform and OpenTofu both search this directory without any configuration.
  copy('dist/terraform', 'usr/share/terraform/plugins');
  for (const name of Object.keys(manifestOf('.').dependencies ?? {})) copyModule(name);
  // Debian's Ganeti packages own the other names in /usr/bin and /usr/sbin, and are installed during a move.
  for (const [name, target] of Object.entries(manifestOf('.').bin))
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
function copyright(node_dir: string): string {
  return [
    `Skein\n\n${read('LICENSE')}`,
    `Node.js\n\n${read(join(node_dir, 'LICENSE'))}`,
    `LevelDB\n\n${read('node_modules/classic-level/deps/leveldb/leveldb-1.20/LICENSE')}`,
    `Snappy\n\n${read('node_modules/classic-level/deps/snappy/snappy/COPYING')}`,
    ...libraryLicences(root),
  ].join(licence_separator);
}

async function stageDocumentation(node_dir: string): Promise<void> {
  const completions = {
    bash: 'usr/share/bash-completion/completions/skein',
    zsh: 'usr/share/zsh/vendor-completions/_skein',
    fish: 'usr/share/fish/vendor_completions.d/skein.fish',
  };
  for (const [shell, path] of Object.entries(completions))
    put(path, output(join(root, 'bin/skein'), 'completion', shell));
  for (const [path, page] of await manPages(output(join(root, 'bin/skeind'), '--help')))
    put(`usr/share/man/${path}.gz`, gzipSync(page));
  copy('docs', 'usr/share/doc/skein');
  copy('terraform/example/main.tf', 'usr/share/skein/terraform/example/main.tf');
  copy('monitoring', 'usr/share/skein/monitoring', /\.test\.yml$/);
  put('usr/share/doc/skein/changelog.gz', gzipSync(read('CHANGELOG.md')));
  put('usr/share/doc/skein/copyright', copyright(node_dir));
}

/** Comes last: it also makes modes independent of the builder's umask, and records checksums and the size. */
function stageControl(deb_version: string, architecture: string): void {
  const sums: string[] = [];
  let size_kib = 0;
  for (const path of readdirSync(stage, { recursive: true, encoding: 'utf8' }).sort()) {
    const stats = lstatSync(join(stage, path));
    size_kib += Math.ceil(stats.size / 1024);
    if (stats.isSymbolicLink()) continue;
    chmodSync(join(stage, path), stats.mode & 0o100 ? 0o755 : 0o644);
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
  for (const path of ['.', 'DEBIAN', 'DEBIAN/postinst', 'DEBIAN/prerm', 'DEBIAN/postrm'])
    chmodSync(join(stage, path), 0o755);
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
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
  // npm runs scripts in the checkout; paths are meant from where the command was typed.
  const given = (path: string): string => resolve(process.env['INIT_CWD'] ?? '.', path);
  const architecture = output('dpkg', '--print-architecture').trim();
  const file = join(given(values.out), `skein_${values['deb-version']}_${architecture}.deb`);
  output(process.execPath, join(root, 'scripts/build.mjs'));
  stagePrograms(given(values['node-dir']));
  stageService();
  await stageDocumentation(given(values['node-dir']));
  stageControl(values['deb-version'], architecture);
  mkdirSync(dirname(file), { recursive: true });
  output('dpkg-deb', '--root-owner-group', '-Zzstd', '--build', stage, file);
  console.log(file);
}

try {
  await main();
} catch (error) {
  console.error(`package: ${(error as Error).message}\nTry: npm run package -- --help`);
  process.exitCode = 1;
} finally {
  rmSync(stage, { recursive: true, force: true });
}
