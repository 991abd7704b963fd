/**
 * Skein installed by npm, from a tarball and from git, runs a lab and a guest outside the checkout.
 * The installed copies get an environment without the checkout's Node.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { after, describe, test } from 'node:test';
import { promisify } from 'node:util';

const checkout = join(import.meta.dirname, '../..');
const { version } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')) as { version: string };
/** A build between releases adds this to the version. */
const commit_time = /(?<=-dev)\.\d{14}/;
const dir = mkdtempSync(join(tmpdir(), 'skp-'));
after(() => rmSync(dir, { recursive: true, force: true }));

const search_path = (process.env['PATH'] ?? '').split(delimiter).filter((path) => !path.startsWith(checkout));
const has = (program: string): boolean => search_path.some((path) => existsSync(join(path, program)));
const skip = !has('qemu-system-x86_64') && 'needs the Debian package qemu-system-x86';

// The variables that `npm run` sets for the checkout must not reach another npm. NODE_EXTRA_CA_CERTS is kept,
// because a registry mirror may need it.
const inherited =
  /^(npm_(package_|lifecycle_|config_local_prefix)|NODE_(?!EXTRA_CA_CERTS)|SKEIN_|INIT_CWD|GIT_(DIR|INDEX))/;
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !inherited.test(name))),
  // A machine without a Node of its own still needs one for npm.
  PATH: [...search_path, ...(has('node') ? [] : [join(process.execPath, '..')])].join(delimiter),
  XDG_CACHE_HOME: dir,
};

async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, args, {
    cwd,
    env,
    timeout: 840_000,
    maxBuffer: 16 << 20,
  });
  return stdout.trim();
}

const npmInstall = (cwd: string, ...args: string[]): Promise<string> =>
  run(cwd, 'npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', ...args);

function directory(name: string): string {
  mkdirSync(join(dir, name));
  return join(dir, name);
}

/** The checkout's tracked files as they are now, committed or not, without a build. */
async function sources(name: string): Promise<string> {
  const copy = directory(name);
  for (const file of (await run(checkout, 'git', 'ls-files', '-z')).split('\0'))
    if (file !== '' && existsSync(join(checkout, file))) cpSync(join(checkout, file), join(copy, file));
  return copy;
}

async function repository(name: string): Promise<string> {
  const copy = await sources(name);
  const author = ['-c', 'user.name=Test', '-c', 'user.email=test@example.org', '-c', 'commit.gpgsign=false'];
  await run(copy, 'git', 'init', '--quiet');
  await run(copy, 'git', 'add', '--all');
  await run(copy, 'git', ...author, 'commit', '--quiet', '--message', 'Test');
  return `git+file://${copy}`;
}

/**
 * Only one lab runs at a time. Installations may run in parallel, but a lab needs enough CPU time to renew
 * its leases.
 */
let labs: Promise<unknown> = Promise.resolve();

function runsAGuest(bin: string, installed: string, name: string): Promise<void> {
  const cwd = directory(name);
  const skein = (...args: string[]): Promise<string> => run(cwd, join(bin, 'skein'), ...args);
  const done = labs.then(async () => {
    assert.equal((await skein('--version')).replace(commit_time, ''), `skein ${version}`);
    assert.equal(
      (await run(cwd, join(bin, 'skeind'), '--version')).replace(commit_time, ''),
      `skeind ${version}`,
    );
    const provider = `dist/terraform/skein.internal/skein/skein/${version.split('-')[0]}/linux_amd64/terraform-provider-skein`;
    await assert.rejects(run(cwd, join(installed, provider)), {
      code: 1,
      stdout: /this program is a plugin/,
    });
    // A boot sector that halts: `hlt`, and a jump back to it.
    const image = Buffer.alloc(1 << 20);
    image.set([0xf4, 0xeb, 0xfd]);
    image.set([0x55, 0xaa], 510);
    writeFileSync(join(cwd, 'guest.img'), image);
    try {
      await skein('lab', 'up', '--nodes', '1');
      const disk = ['-t', 'sharedfile', '-s', '64m', '-O', `os-image=${join(cwd, 'guest.img')}`];
      await skein('instance', 'add', ...disk, '-B', 'memory=128m', 'web1');
      const list = ['list', '--no-headers', '-o', 'hypervisor,status'];
      assert.match(await run(cwd, join(bin, 'gnt-instance'), ...list), /^kvm +running$/);
    } finally {
      await skein('lab', 'down');
    }
    assert.ok(existsSync(join(installed, 'dist')));
    assert.ok(!existsSync(join(installed, 'dist/cache')), 'the installed copy was written to');
  });
  labs = done.catch(() => undefined);
  return done;
}

describe('installed by npm', { skip, concurrency: true, timeout: 1_200_000 }, () => {
  test('globally, from the tarball of `npm pack`', async () => {
    const copy = await sources('packed');
    cpSync(join(checkout, 'node_modules'), join(copy, 'node_modules'), {
      recursive: true,
      verbatimSymlinks: true,
    });
    await run(copy, 'npm', 'pack', '--pack-destination', dir);
    rmSync(copy, { recursive: true });
    const prefix = directory('with space');
    await npmInstall(dir, '--global', '--prefix', prefix, join(dir, `skein-${version}.tgz`));
    await runsAGuest(join(prefix, 'bin'), join(prefix, 'lib/node_modules/skein'), 'lab1');
  });

  test('into a project, from git', async () => {
    const project = directory('project');
    writeFileSync(join(project, 'package.json'), '{}\n');
    await npmInstall(project, await repository('git1'));
    await runsAGuest(join(project, 'node_modules/.bin'), join(project, 'node_modules/skein'), 'lab2');
  });

  test('globally, from git', async () => {
    const prefix = directory('global');
    await npmInstall(dir, '--global', '--prefix', prefix, await repository('git2'));
    await runsAGuest(join(prefix, 'bin'), join(prefix, 'lib/node_modules/skein'), 'lab3');
  });
});
