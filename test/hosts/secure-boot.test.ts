/** Tests Microsoft's certificates of 2023 with real OVMF, `virt-fw-vars` and Debian's signed shim. */

import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { secure_boot, variableTemplate } from '../../src/drivers/hypervisor/kvm/firmware/ovmf.ts';
import { afterWrites } from '../../src/drivers/hypervisor/kvm/firmware/variable-store.ts';
import { findProgram } from '../../src/drivers/process/program-path.ts';
import {
  allMembers,
  cli,
  cliOk,
  type Lab,
  leaderOf,
  rowOf,
  suiteLab,
  waitUntil,
} from '../cluster/support.ts';
import { consoleLog } from '../cluster/support-guest.ts';
import { installCheckout, raiseLevel, restartAgent, withReleasedLab } from '../cluster/support-upgrade.ts';
import { debianMirror } from './support/debian-suite.ts';
import { launcherOf, signed_loaders, unpackSuite, writeSignedImage } from './support/signed-loaders.ts';

const timeout_ms = 180_000;
/** Release 0.3.0. */
const release_without_certificates = '175f6674';
const mirror = debianMirror();
const skip = mirror === undefined && 'needs a Debian mirror in the configuration of apt';
const is_installed = (await findProgram('virt-fw-vars')) !== null;
const of_2023 = ['Microsoft Corporation KEK 2K CA 2023', 'Windows UEFI CA 2023', 'Microsoft UEFI CA 2023'];

const dir = mkdtempSync(join(tmpdir(), 'skein-secure-boot-'));
const [program, image] = [join(dir, 'bin/virt-fw-vars'), join(dir, 'loaders.img')];
const roots = { trixie: '', 'bookworm-backports': '' };
mkdirSync(join(dir, 'bin'));
// The agents of the lab inherit this path.
process.env['PATH'] = `${join(dir, 'bin')}${delimiter}${process.env['PATH']}`;

const setProgram = (script: string): void => writeFileSync(program, script, { mode: 0o755 });
const breakProgram = (): void => setProgram('#!/bin/sh\nexit 1\n');
/** An installed program cannot be hidden, so one that fails takes its place. */
const removeProgram = (): void => (is_installed ? breakProgram() : rmSync(program, { force: true }));

before(() => {
  if (mirror === undefined) return;
  for (const suite of ['trixie', 'bookworm-backports'] as const)
    roots[suite] = unpackSuite(dir, mirror, suite);
  writeSignedImage(image, roots.trixie);
});
after(() => rmSync(dir, { recursive: true }));

for (const suite of ['trixie', 'bookworm-backports'] as const)
  test(`virt-fw-vars of ${suite} supplies the three certificates, and no others are added`, {
    skip,
  }, async () => {
    breakProgram();
    const errors: Error[] = [];
    const old = secure_boot.certificatesIn(await variableTemplate('secure_boot', {}, (e) => errors.push(e)));
    assert.deepEqual([old.missing, errors.length], [of_2023, 1]);
    setProgram(launcherOf(roots[suite]));
    const { present, missing } = secure_boot.certificatesIn(await variableTemplate('secure_boot'));
    const isNew = ({ name }: { readonly name: string | null }): boolean => of_2023.includes(name ?? '');
    assert.deepEqual([missing, present.filter((each) => !isNew(each))], [[], old.present]);
    assert.deepEqual(
      present.filter(isNew).map(({ variable }) => variable),
      ['KEK', 'db', 'db'],
    );
  });

/** Returns what the tests do with guests. All commands are given on the node `via`. */
function guestsOf(lab: () => Lab, via: string) {
  const run = (...args: readonly string[]) => cliOk(lab(), via, args, { timeout_ms });
  const attempt = (...args: readonly string[]) => cli(lab(), via, args, { timeout_ms });
  const row = (name: string) => rowOf(lab(), via, 'instance', name);
  const stop = (name: string) => run('instance', 'shutdown', '--timeout', '0', name);
  const enroll = (name: string) => attempt('instance', 'enroll-certificates', '-f', name);
  const inSync = (name: string) =>
    waitUntil(async () => (await row(name)).mirror === 'in sync', 'the replicas', timeout_ms);

  async function missing(name: string): Promise<unknown> {
    const [shown] = JSON.parse(await run('instance', 'info', '--json', name));
    return shown.secure_boot.certificates.missing;
  }

  async function storePath(name: string): Promise<string> {
    const { state_disks, pnode } = await row(name);
    const { path } = (state_disks as readonly { readonly path: string }[])[0]!;
    // Each host mounts its own directory for local disks at the same path.
    const local = join(lab().dir, 'file');
    return path.replace(`${local}/`, `${lab().node(String(pnode)).disk_dir ?? local}/`);
  }

  /** Creates a stopped instance, and returns what the command has printed. */
  async function add(name: string, ...options: readonly string[]): Promise<string> {
    await allMembers(lab(), via);
    const guest = ['--disk', '0:size=8m', '-B', 'memory=256m', '--no-nics', '-O', `os-image=${image}`];
    const firmware = ['-H', `secure_boot=true,uefi_loaders=${signed_loaders}`];
    const { code, stdout, stderr } = await attempt(
      'instance',
      'add',
      '--no-start',
      ...guest,
      ...firmware,
      ...options,
      name,
    );
    assert.equal(code, 0, stderr);
    return stdout + stderr;
  }

  /** Starts the guest, and returns the year of the first loader that the firmware accepts. */
  async function boot(name: string): Promise<string> {
    const node = String((await row(name)).pnode);
    // The log keeps the output of earlier boots on this node.
    const log = join(lab().node(node).run_dir, 'kvm', name, 'console.log');
    const earlier = existsSync(log) ? consoleLog(lab(), node, name).length : 0;
    const printed = (): string => consoleLog(lab(), node, name).slice(earlier);
    await run('instance', 'startup', name);
    // The shim looks for GRUB, which the image does not have.
    const pattern = /starting Boot\w+ "\/(\d+)\.efi".*?grubx64\.efi/s;
    await waitUntil(() => pattern.test(printed()), 'a loader', timeout_ms, 250).catch((error) =>
      assert.fail(`${error.message}: ${printed()}`),
    );
    const output = printed();
    const year = pattern.exec(output)![1]!;
    assert.equal(/2023\.efi: Access Denied/.test(output), year !== '2023', output);
    return year;
  }

  return { run, attempt, row, stop, enroll, inSync, missing, storePath, add, boot };
}

describe('Secure Boot certificates', { skip }, () => {
  const lab = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  const { run, attempt, row, stop, enroll, inSync, missing, storePath, add, boot } = guestsOf(lab, 'n3');

  test('an older guest boots a 2023 loader only after enroll-certificates', async () => {
    removeProgram();
    const output = await add('old', '-t', 'mirror', '-n', 'n1:n2');
    if (!is_installed) assert.match(output, /certificates of 2023.*apt-get install python3-virt-firmware/);
    assert.match(await run('instance', 'info', 'old'), /gets its certificates at its first start/);
    assert.equal(await boot('old'), '2011');
    assert.match(
      await run('instance', 'info', 'old'),
      /\(db\).*PCA 2011.*\(KEK\).*KEK CA 2011.*Missing.*UEFI CA 2023.*enroll-certificates old/s,
    );
    await stop('old');
    await inSync('old');
    assert.match((await enroll('old')).stderr, /virt-fw-vars/);
    assert.equal((await row('old')).mirror, 'in sync');

    setProgram(launcherOf(roots.trixie));
    assert.equal(await boot('old'), '2011');
    assert.match((await enroll('old')).stderr, /is running; stop it first/);
    await stop('old');
    await run('snapshot', 'create', 'old', 'before');
    assert.match((await attempt('instance', 'enroll-certificates', 'old')).stderr, /BitLocker/);
    await run('instance', 'enroll-certificates', '--dry-run', 'old');
    assert.deepEqual(await missing('old'), of_2023);
    const added = await enroll('old');
    assert.deepEqual([added.code, added.stdout.match(/(?<=^ - ).*/gm)], [0, of_2023]);
    assert.equal((await row('old')).mirror, 'in sync');
    const store = readFileSync(await storePath('old'));
    const again = await enroll('old');
    assert.match(again.stdout + again.stderr, /old already has all the certificates/);
    assert.ok(store.equals(readFileSync(await storePath('old'))));
    await run('instance', 'failover', '-f', 'old');
    assert.equal(await boot('old'), '2023');
    assert.deepEqual(await missing('old'), []);

    await stop('old');
    await run('snapshot', 'rollback', '-f', 'old', 'before');
    assert.deepEqual(await missing('old'), of_2023);
  });

  test('a clone and a restored copy keep the old certificates on a node that has the new ones', async () => {
    removeProgram();
    await add('source', '-t', 'file', '-n', 'n1');
    assert.equal(await boot('source'), '2011');
    await stop('source');
    setProgram(launcherOf(roots.trixie));
    await run('instance', 'clone', '--no-start', 'source', 'clone');
    mkdirSync(join(lab().dir, 'points'));
    await run('backup', 'target', 'add', 'vault', join(lab().dir, 'points'), '--shared');
    await run('backup', 'create', 'source');
    await run('backup', 'restore', 'source', '--as', 'restored');
    for (const name of ['clone', 'restored']) {
      await run('instance', 'startup', name);
      assert.deepEqual(await missing(name), of_2023);
      await stop(name);
    }
  });

  test('a new guest boots a 2023 loader if its node reports no missing certificate', async () => {
    setProgram(launcherOf(roots.trixie));
    const report = await lab().node('n3').call('node.secure-boot', { node: 'n1', hypervisor: 'kvm' });
    assert.deepEqual([report.certificates?.missing, report.problem], [[], null]);
    assert.doesNotMatch(await add('new', '-t', 'file', '-n', 'n1'), /2023/);
    assert.equal(await boot('new'), '2023');
    await stop('new');
  });

  test('the firmware and a second attempt both cope with an interrupted command', async () => {
    await add('cut', '-t', 'sharedfile', '-n', 'n1');
    const path = await storePath('cut');
    breakProgram();
    const old = Buffer.from(await variableTemplate('secure_boot', { uefi_loaders: signed_loaders }));
    setProgram(launcherOf(roots.trixie));
    const { writes } = await secure_boot.planEnrollment(old);
    // The last three writes are the data of the new `db`, its mark as valid, and the deletion of the old one.
    const body = writes.at(-3)!;
    const torn = [...writes.slice(0, -3), { ...body, bytes: body.bytes.subarray(0, 1_000) }];
    for (const [done, repeats, year] of [
      [writes.slice(0, -5), false, '2011'],
      [torn, false, '2011'],
      [torn, true, '2023'],
      [writes.slice(0, -1), false, '2023'],
    ] as const) {
      writeFileSync(path, afterWrites(old, done), { flag: 'r+' });
      if (repeats) await run('instance', 'enroll-certificates', '-f', 'cut');
      assert.equal(await boot('cut'), year);
      await stop('cut');
    }
    writeFileSync(path, Buffer.alloc(512), { flag: 'r+' });
    await run('instance', 'enroll-certificates', '-f', 'cut');
    assert.deepEqual(await missing('cut'), []);
  });
});

test('guests keep their certificates among nodes of 0.3.0 and through the upgrade', { skip }, async (t) => {
  setProgram(launcherOf(roots.trixie));
  const { lab, installation } = await withReleasedLab(t, release_without_certificates);
  const { run, stop, enroll, missing, storePath, add, boot } = guestsOf(() => lab, 'n1');
  installCheckout(installation);
  await restartAgent(lab, 'n1');
  // The hosts share one installation, so an older leader would load the new release's placement thread.
  if ((await leaderOf(lab)) !== 'n1') await run('raft', 'transfer', 'n1');
  await add('old', '-t', 'sharedfile', '-n', 'n2');
  assert.equal(await boot('old'), '2011');
  assert.match(await run('instance', 'info', 'old'), /node n2 runs a release that cannot report/);
  await stop('old');
  const store = readFileSync(await storePath('old'));
  assert.match((await enroll('old')).stderr, /needs feature level 7/);

  await add('new', '-t', 'sharedfile', '-n', 'n1');
  await run('instance', 'startup', 'new');
  assert.deepEqual(await missing('new'), []);
  await stop('new');
  await run('instance', 'failover', '-f', '-n', 'n2', 'new');
  assert.equal(await boot('new'), '2023');
  await stop('new');

  for (const name of ['n2', 'n3']) await restartAgent(lab, name);
  await raiseLevel(lab);
  assert.ok(store.equals(readFileSync(await storePath('old'))));
  assert.equal((await enroll('old')).code, 0);
  assert.equal(await boot('old'), '2023');
});
