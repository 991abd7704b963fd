/**
 * Tests what `npm run package` writes and refuses. test/hosts/package.test.ts tests the repository with apt.
 */
import assert from 'node:assert/strict';
import { execFileSync, type SpawnSyncReturns, spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { repositoryIn, writeRepository } from '../../scripts/package/repository.ts';
import { findSigningKey } from '../../scripts/package/signing-key.ts';
import { buildPackage, checkout, Keyring } from '../hosts/support/apt-repository.ts';

const [faketime] = fs.globSync('/usr/lib/*/faketime/libfaketimeMT.so.1');
const skip =
  ![faketime ?? '', '/usr/bin/gpg', '/usr/bin/apt-ftparchive'].every((path) => fs.existsSync(path)) &&
  'needs the Debian packages libfaketime, gnupg and apt-utils';

const dir = fs.mkdtempSync(join(tmpdir(), 'skein-repository-'));
let keyring: Keyring;

before(() => {
  if (skip) return;
  keyring = new Keyring();
  process.env['GNUPGHOME'] = keyring.env.GNUPGHOME;
  // gpg must not ask whoever runs the tests for a passphrase.
  fs.writeFileSync(join(keyring.env.GNUPGHOME, 'gpg-agent.conf'), 'pinentry-program /bin/false\n');
  keyring.createKey('Site one');
  keyring.createKey('Site two');
});
after(() => {
  keyring?.remove();
  fs.rmSync(dir, { recursive: true, force: true });
});

const run = (cwd: string, program: string, ...args: string[]): string =>
  execFileSync(program, args, { cwd, encoding: 'utf8', timeout: 300_000, maxBuffer: 16 << 20 });

/** The mode and the checksum of each file. */
function contents(directory: string): Record<string, string> {
  const describeFile = (path: string): string =>
    `${fs.statSync(path).mode.toString(8)} ${hash('sha256', fs.readFileSync(path))}`;
  return Object.fromEntries(
    fs.readdirSync(directory).map((name) => [name, describeFile(join(directory, name))]),
  );
}

describe('before the build', { skip }, () => {
  function tryPackage(out: string, key: string): SpawnSyncReturns<string> {
    const args = [join(checkout, 'scripts/package/build-deb.ts'), '--out', out, '--sign-key', key];
    return spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 300_000 });
  }

  test('a missing key is refused, and nothing is written', () => {
    const { status, stderr } = tryPackage(join(dir, 'none'), 'Nobody');
    assert.match(stderr, /package: no key .* matches "Nobody"\nTry: gpg --quick-generate-key/);
    assert.equal(status, 1);
    assert.ok(!fs.existsSync(join(dir, 'none')));
  });

  test('a name must match one key', () => {
    assert.throws(() => findSigningKey('Site'), /matches several keys: \w{40}, \w{40}\n/);
    assert.throws(() => findSigningKey(''), /no key/);
  });

  test('an expired key is refused, and does not hide its successor', () => {
    keyring.gpg(
      '--faked-system-time',
      '20200101T120000',
      '--quick-generate-key',
      'Yearly 1',
      'ed25519',
      'sign',
      '1d',
    );
    assert.throws(() => findSigningKey('Yearly'), /expired on 2020-01-02\nTry: gpg --quick-set-expire/);
    keyring.createKey('Yearly 2');
    assert.equal(findSigningKey('Yearly'), findSigningKey('Yearly 2'));
  });

  for (const [name, options, kind, message] of [
    ['cannot sign', [], ['ed25519', 'cert'], /no valid subkey for signing/],
    ['is short', [], ['rsa1024', 'sign'], /too weak/],
    ['uses SHA-1', ['--cert-digest-algo', 'SHA1'], ['rsa2048', 'sign'], /certified with SHA-1/],
    ['stays locked', ['--passphrase', 'not given again'], ['ed25519', 'sign'], /could not sign/],
  ] as const)
    test(`a key that ${name} is refused`, () => {
      keyring.gpg(...options, '--quick-generate-key', name, ...kind, 'never');
      assert.throws(() => findSigningKey(name), message);
    });

  test('a directory with other files is not replaced', () => {
    const out = join(dir, 'taken');
    fs.mkdirSync(repositoryIn(out), { recursive: true });
    fs.writeFileSync(join(repositoryIn(out), 'index.html'), '');
    assert.match(tryPackage(out, 'Site one').stderr, /index\.html would be lost/);
    assert.deepEqual(fs.readdirSync(out, { recursive: true }), [
      'skein-repository',
      'skein-repository/index.html',
    ]);
  });
});

/**
 * Another checkout of the same commit, with the same uncommitted changes. Its files have new times, and the
 * modes of the umask.
 */
function copyCheckout(copy: string): void {
  const tracked = run(checkout, 'git', 'ls-files', '-z').split('\0').slice(0, -1);
  fs.mkdirSync(copy, { recursive: true });
  run(
    checkout,
    'cp',
    '--recursive',
    ...new Set(tracked.map((path) => path.split('/')[0]!)),
    'node_modules',
    copy,
  );
  fs.writeFileSync(join(copy, '.git'), `gitdir: ${run(checkout, 'git', 'rev-parse', '--absolute-git-dir')}`);
}

describe('the repository', { skip }, () => {
  const out = join(dir, 'first');
  const repository = repositoryIn(out);
  const read = (name: string): string => fs.readFileSync(join(repository, name), 'utf8');
  const notices = { libraries: '', licences: '' };
  let deb: string;
  before(() => {
    deb = buildPackage(checkout, ['--out', out, '--sign-key', 'Site one']);
  });

  test('has signed checksums, and only the public part of the chosen key', () => {
    const summed = ['LIBRARIES', 'LICENSES', 'Packages', 'skein.asc', deb];
    assert.deepEqual(
      fs.readdirSync(repository).sort(),
      [...summed, 'InRelease', 'SHA256SUMS', 'SHA256SUMS.asc'].sort(),
    );
    assert.equal(
      run(repository, 'env', 'LC_ALL=C', 'sha256sum', '--check', 'SHA256SUMS'),
      summed.map((name) => `${name}: OK\n`).join(''),
    );
    keyring.gpg('--verify', join(repository, 'SHA256SUMS.asc'), join(repository, 'SHA256SUMS'));
    assert.deepEqual(
      keyring.gpg('--list-packets', join(repository, 'skein.asc')).match(/^:.*(key|ID) packet.*/gm),
      [':public key packet:', ':user ID packet: "Site one"'],
    );
  });

  test('lists the libraries of the agent, the web interface and the manual, and no test tools', () => {
    run(dir, 'dpkg-deb', '--extract', join(repository, deb), 'unpacked');
    const dist = join(dir, 'unpacked/usr/lib/skein/dist');
    const in_agent = fs
      .readFileSync(join(dist, 'agent.mjs'), 'utf8')
      .matchAll(/^\/\/ .*node_modules\/((?:@[^/]+\/)?[^/]+)/gm);
    const in_browser = run(dist, 'zcat', 'ui/licenses.txt.gz').matchAll(/^(\S+) .*\nSource: /gm);
    const bundled = new Set([...in_agent, ...in_browser].map(([, name]) => name!));
    for (const name of ['libp2p', 'preact', 'minisearch']) assert.ok(bundled.has(name), name);
    assert.match(run(dist, 'zcat', 'ui/manual/guide/install.html.gz'), /Installation/);
    const [libraries, licences] = [read('LIBRARIES'), read('LICENSES')];
    for (const name of [...bundled, 'Node.js', 'LevelDB'])
      assert.ok(libraries.includes(`\n${name} `) && licences.includes(`=\n${name} `), name);
    assert.doesNotMatch(libraries, /playwright|typescript/);
  });

  test('is the same from another directory, day, time zone, language and umask, apart from the signatures', (t) => {
    const umask = process.umask(0o077);
    t.after(() => process.umask(umask));
    const copy = join(dir, 'another place/skein');
    copyCheckout(copy);
    fs.mkdirSync(join(copy, 'dist'));
    fs.writeFileSync(join(copy, 'dist/of-an-earlier-commit.cjs'), '');
    const clock = {
      LD_PRELOAD: faketime,
      FAKETIME: '+400d',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      FAKETIME_FORCE_MONOTONIC_FIX: '0',
      NO_FAKE_STAT: '1',
    };
    buildPackage(copy, ['--sign-key', 'Site one'], {
      ...process.env,
      ...clock,
      TZ: 'Pacific/Auckland',
      LANG: 'et_EE.UTF-8',
    });

    const second = repositoryIn(join(copy, 'build'));
    const signatures = { InRelease: '', 'SHA256SUMS.asc': '' };
    assert.deepEqual({ ...contents(second), ...signatures }, { ...contents(repository), ...signatures });
    assert.equal(fs.statSync(second).mode & 0o777, 0o755);
    const timeless = (text: string): string =>
      text.replace(/^Date: .*|-----BEGIN PGP SIGNATURE[\s\S]*/gm, '');
    assert.equal(timeless(fs.readFileSync(join(second, 'InRelease'), 'utf8')), timeless(read('InRelease')));
  });

  test('stays as it was if a package is damaged or the signing fails', () => {
    const intact = contents(repository);
    const damaged = join(out, 'skein_0.0.1_amd64.deb');
    fs.writeFileSync(damaged, fs.readFileSync(join(out, deb)).subarray(0, 1 << 20));
    assert.throws(() => writeRepository(out, findSigningKey('Site one'), notices), /dpkg-deb failed/);
    fs.rmSync(damaged);
    assert.throws(() => writeRepository(out, 'F'.repeat(40), notices), /could not sign/);
    assert.deepEqual(contents(repository), intact);
    assert.deepEqual(fs.readdirSync(out).sort(), ['skein-repository', deb]);
  });

  test('can be signed again with another key', () => {
    writeRepository(out, findSigningKey('Site two'), notices);
    assert.match(keyring.gpg('--show-keys', join(repository, 'skein.asc')), /Site two/);
    assert.match(
      keyring.gpg('--status-fd', '1', '--verify', join(repository, 'InRelease')),
      /GOODSIG \w+ Site two/,
    );
  });
});
