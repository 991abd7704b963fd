/**
 * Tests that UEFI variables and the TPM's state stay with their instance, with real OVMF and swtpm in a lab
 * of three hosts.
 */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { tpmStateDisk, uefiStateDisk } from '../../cli/import/firmware-state.ts';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { isAlive, type ProcessId, statOf } from '../../cli/lab/proc.ts';
import { variableTemplate } from '../../src/drivers/hypervisor/kvm/firmware/ovmf.ts';
import {
  allMembers,
  cli,
  cliOk,
  commandLine,
  keeperProcess,
  killHard,
  rowOf,
  submitAndWait,
  suiteLab,
  waitUntil,
} from '../cluster/support.ts';
import { consoleLog, runsOnce } from '../cluster/support-guest.ts';
import { processOf } from '../cluster/support-mirror.ts';
import { storeSecret } from './support/swtpm-secret.ts';
import {
  bootVariables,
  defineTpmIndex,
  hasTpmIndex,
  loader_greeting,
  type Shell,
  withShell,
  writeBootVariable,
  writeLoaderImage,
} from './support/uefi-guest.ts';

const timeout_ms = 180_000;

/** Stores a boot variable and a TPM index with this number. */
async function store(shell: Shell, number: number): Promise<void> {
  await writeBootVariable(shell, number);
  assert.equal(await defineTpmIndex(shell, number), 0);
}

/** Asserts that the guest has exactly these boot variables, and the TPM index of the last one. */
async function expectStored(shell: Shell, numbers: readonly number[]): Promise<void> {
  assert.deepEqual(await bootVariables(shell), numbers);
  assert.equal(await hasTpmIndex(shell, numbers.at(-1)!), true);
}

describe('firmware state', () => {
  const lab = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  // Commands go through n3, which never loses power.
  const run = (...args: readonly string[]) => cliOk(lab(), 'n3', args, { timeout_ms });
  const row = (name: string) => rowOf(lab(), 'n3', 'instance', name);
  const inSync = (name: string) =>
    waitUntil(async () => (await row(name)).mirror === 'in sync', 'the replicas');
  const remove = (name: string) => run('instance', 'remove', '-f', '--shutdown-timeout', '0', name);
  const stop = (name: string) => run('instance', 'shutdown', '--timeout', '0', name);

  async function add(name: string, ...options: readonly string[]): Promise<void> {
    await allMembers(lab(), 'n3');
    const common = ['--disk', '0:size=8m', '-B', 'memory=256m', '--no-nics', '--no-install'];
    await run('instance', 'add', ...common, ...options, name);
    await run('instance', 'startup', name);
  }

  async function inGuest(name: string, use: (shell: Shell) => Promise<void>): Promise<void> {
    const { node } = await runsOnce(lab(), 'n3', name, 60_000);
    await withShell(join(lab().node(node).run_dir, 'kvm', name, 'serial.sock'), use);
  }

  test('it survives a migration and a power failure, on mirrored and on shared storage', async () => {
    const both = (act: (name: string) => Promise<unknown>) => Promise.all(['mirrored', 'shared'].map(act));
    await add('mirrored', '-t', 'mirror', '-n', 'n1:n2', '-H', 'uefi=true,tpm=true');
    await add('shared', '-t', 'sharedfile', '-n', 'n1', '-H', 'uefi=true,tpm=true');
    await both((name) =>
      inGuest(name, async (shell) => {
        assert.equal(await hasTpmIndex(shell, 1), false);
        await store(shell, 1);
      }),
    );
    await inSync('mirrored');
    await both((name) => run('instance', 'migrate', '-f', '-n', 'n2', name));
    await inSync('mirrored');
    await both((name) =>
      inGuest(name, async (shell) => {
        await expectStored(shell, [1]);
        await store(shell, 2);
      }),
    );

    await labPowerOff(lab(), 'n2');
    try {
      await both(async (name) => {
        await waitUntil(async () => (await row(name)).pnode !== 'n2', 'the failover', timeout_ms, 500);
        await inGuest(name, (shell) => expectStored(shell, [1, 2]));
      });
    } finally {
      await labPowerOn(lab(), 'n2');
    }
    await allMembers(lab(), 'n3');
    await both(remove);
  });

  test('imported state reaches both replicas, and a kept topology refuses vCPUs that do not fit', async () => {
    await allMembers(lab(), 'n3');
    const at = (name: string): string => join(lab().dir, name);
    await storeSecret(lab().dir, ['--tpmstate', 'backend-uri=file://linear'], 'sesame42');
    writeFileSync(at('tpm'), tpmStateDisk(readFileSync(at('linear')))!);
    const variables = await variableTemplate('uefi', { uefi_loaders: '/own.efi' });
    writeFileSync(at('variables'), uefiStateDisk(Buffer.from(variables))!);
    const op = {
      OP_ID: 'OP_INSTANCE_CREATE',
      instance_name: 'imported',
      mode: 'create',
      disk_template: 'mirror',
      pnode: 'n1',
      snode: 'n2',
      disks: [{ size: 8 }],
      nics: [],
      beparams: { memory: 256, vcpus: 2 },
      hvparams: { uefi: true, tpm: true, cpu_sockets: 2 },
      no_install: true,
      start: false,
      skein_disk_images: ['', at('variables'), at('tpm')],
    };
    assert.equal((await submitAndWait(lab(), 'n3', [op])).status, 'success');
    const odd = await cli(lab(), 'n3', ['instance', 'modify', '-B', 'vcpus=3', 'imported']);
    assert.match(odd.stderr, /topology.*use --force/);
    await run('instance', 'startup', 'imported');
    await inSync('imported');
    await run('instance', 'failover', '-f', '--shutdown-timeout', '0', 'imported');
    await inGuest('imported', async (shell) => {
      assert.match(await shell('bcfg boot dump'), /own\.efi/);
      assert.equal(await hasTpmIndex(shell, 1), true);
    });
    await remove('imported');
  });

  test('it survives a migration with disks, a conversion, a rename, and a backup and restore', async () => {
    await add('local', '-t', 'file', '-n', 'n1', '-H', 'uefi=true,tpm=true');
    await inGuest('local', (shell) => store(shell, 1));
    await run('instance', 'migrate', '-f', '-n', 'n2', 'local');
    await inGuest('local', (shell) => store(shell, 2));
    await stop('local');
    await run('instance', 'modify', '-t', 'sharedfile', 'local');
    await run('instance', 'rename', 'local', 'renamed');
    await run('instance', 'modify', '--disk', 'add:size=8m', 'renamed');
    await run('backup', 'export', '-f', '-n', 'n3', 'renamed');
    await remove('renamed');
    const disks = ['0', '1', '2'].flatMap((index) => ['--disk', `${index}:size=16m`]);
    await run('backup', 'import', '--src-node', 'n3', '-t', 'mirror', '-n', 'n1:n2', ...disks, 'renamed');
    await run('instance', 'startup', 'renamed');
    await inGuest('renamed', (shell) => expectStored(shell, [1, 2]));
    assert.deepEqual((await row('renamed'))['disk.sizes'], [16, 16, 16]);
    assert.match(
      await run('instance', 'info', 'renamed'),
      /UEFI variables.*uefi-vars.*TPM state.*tpm-state/s,
    );
    await inSync('renamed');
    await run('instance', 'verify-disks', 'renamed');
    await remove('renamed');
  });

  test('Secure Boot refuses an unsigned loader, and the TPM dies with the keeper', async () => {
    const image = join(lab().dir, 'loader.img');
    writeLoaderImage(image);
    await add('secure', '-t', 'sharedfile', '-n', 'n1', '-H', 'uefi=true', '-O', `os-image=${image}`);
    const shows = (text: string) =>
      waitUntil(() => consoleLog(lab(), 'n1', 'secure').includes(text), text, timeout_ms, 250);
    await shows(loader_greeting);
    const refused = await cli(lab(), 'n3', ['instance', 'modify', '--disk', 'uefi-vars:remove', 'secure']);
    assert.match(refused.stderr, /uefi-vars is in use/);
    await run('instance', 'modify', '-H', 'secure_boot=true,tpm=true', 'secure');
    await stop('secure');
    await run('instance', 'startup', 'secure');
    await shows('Access Denied');
    assert.doesNotMatch(consoleLog(lab(), 'n1', 'secure').split('Access Denied').at(-1)!, /UNSIGNED/);

    const qemu = processOf(lab(), 'n1', 'qemu-system', 'guest=secure');
    const [relay] = childrenOf(qemu.pid);
    const [swtpm] = childrenOf(relay!.pid);
    assert.match(commandLine(swtpm!.pid)[0]!, /swtpm$/);
    const groupOf = ({ pid }: ProcessId) => readFileSync(`/proc/${pid}/cgroup`, 'utf8');
    assert.deepEqual([relay!, swtpm!].map(groupOf), [qemu, qemu].map(groupOf));
    // Stopped processes cannot notice that their sockets were closed, so only the parent-death signal ends
    // them.
    for (const { pid } of [relay!, swtpm!]) process.kill(pid, 'SIGSTOP');
    await killHard(keeperProcess(lab(), 'n1'));
    await waitUntil(() => ![qemu, relay!, swtpm!].some(isAlive), 'QEMU, the relay and swtpm to die');
  });
});

function childrenOf(parent: number): readonly ProcessId[] {
  const all = readdirSync('/proc').flatMap((entry) =>
    /^\d+$/.test(entry) ? (statOf(Number(entry)) ?? []) : [],
  );
  return all.filter((stat) => stat.parent === parent);
}
