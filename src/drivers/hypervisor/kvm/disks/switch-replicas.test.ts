/** A real guest pauses at an error of its primary replica, and continues on its secondary replicas. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, readFile, readlink, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import type { DiskRole } from '../../../../config/disks/state-disks.ts';
import { findProgram } from '../../../process/program-path.ts';
import { createLocalProcessKeeper } from '../../../process/testing/local-process-keeper.ts';
import { faultyQemu } from '../../../testing/faulty-qemu.ts';
import { guestSpec } from '../../../testing/guest-spec.ts';
import { needsQemu } from '../../../testing/needs.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';
import { createKvmDriver, type KvmDriver } from '../kvm-driver.ts';

const skip = await needsQemu();
const size_bytes = 4 << 20;

/**
 * The boot sector writes itself to the second sector once. The guest therefore does not retry a write that it
 * sees fail.
 */
const boot_sector = Buffer.alloc(512);
boot_sector.set([
  ...[0x31, 0xc0, 0x8e, 0xc0, 0xbb, 0x00, 0x7c], // xor ax,ax; mov es,ax; mov bx,0x7c00
  ...[0xb9, 0x02, 0x00, 0xba, 0x80, 0x00], // mov cx,2; mov dx,0x80
  ...[0xb8, 0x01, 0x03, 0xcd, 0x13], // mov ax,0x0301; int 0x13
  ...[0xf4, 0xeb, 0xfd], // L: hlt; jmp L
]);
boot_sector.writeUInt16LE(0xaa55, 510);

interface Rig {
  readonly driver: KvmDriver;
  readonly guest: GuestSpec;
  newDriver(): KvmDriver;
  hasWrite(replica: 'primary' | 'secondary'): Promise<boolean>;
}

/** The guest has two data disks, and its CPUs have not run yet. */
async function rig(
  t: TestContext,
  errors: object | readonly object[],
  hvparams: GuestSpec['hvparams'],
  roles: readonly DiskRole[] = [],
): Promise<Rig> {
  const dir = await mkdtemp(join(tmpdir(), 'switch-'));
  const keeper = createLocalProcessKeeper();
  t.after(async () => {
    await keeper.close();
    await rm(dir, { recursive: true });
  });
  const disks: GuestDisk[] = [];
  for (const uuid of ['a', 'b', ...roles]) {
    const [path = '', replica = '', socket = ''] = ['primary', 'secondary', 'gate'].map((name) =>
      join(dir, `${name}-${uuid}`),
    );
    for (const image of [path, replica]) {
      await writeFile(image, uuid === 'a' ? boot_sector : '');
      await truncate(image, size_bytes);
    }
    const argv = [(await findProgram('qemu-nbd'))!, '-t', '-f', 'raw', '-x', uuid, '-k', socket, replica];
    await keeper.spawn({
      name: `export-${uuid}`,
      tag: '',
      argv,
      env: {},
      cwd: dir,
      log_file: join(dir, 'log'),
      protected: false,
    });
    await waitFor('the export', 20_000, async () => existsSync(socket));
    const role = roles.find((one) => one === uuid);
    const mirror = { socket, size_bytes, epoch: 1, even: true };
    disks.push({ uuid, path, mode: 'rw', mirror, pauses_on_error: true, ...(role && { role }) });
  }
  const kvm_path = await faultyQemu(
    dir,
    [errors].flat().map((error) => ({ errno: 5, ...error })),
  );
  const guest = guestSpec({ disks, hvparams: { ...hvparams, kvm_path }, memory_mib: 128 });
  const newDriver = () =>
    createKvmDriver({ run_dir: join(dir, 'run'), keeper, network: new Map(), accel: 'tcg' });
  const driver = newDriver();
  await driver.start(guest, { paused: true });
  const hasWrite = async (replica: string) =>
    (await readFile(join(dir, `${replica}-a`))).subarray(512, 1024).equals(boot_sector);
  return { driver, guest, newDriver, hasWrite };
}

async function runUntilError({ driver, guest }: Rig): Promise<void> {
  await driver.resume(guest.name);
  await waitFor('the pause', 60_000, async () => (await driver.list())[0]?.paused_by_disks !== undefined);
  const [info] = await driver.list();
  assert.deepEqual(
    [info?.paused_by_disks, info?.full_disks, info?.failed_disks],
    [['a'], undefined, undefined],
  );
}

async function assertSwitched({ driver, guest }: Rig): Promise<void> {
  const { pid, switched_to } = (await driver.list())[0]!;
  assert.equal(switched_to, 'n2');
  const jobs = await driver.mirror.jobs(guest.name);
  assert.deepEqual(
    jobs.map(({ state, own_failed }) => [state, own_failed]),
    guest.disks.map(() => ['in-sync', true]),
  );
  for (const fd of await readdir(`/proc/${pid}/fd`))
    assert.doesNotMatch(await readlink(`/proc/${pid}/fd/${fd}`).catch(() => ''), /primary-/);
}

const failing = (iotype: string): object => ({ event: `${iotype}_aio`, iotype });

for (const [disk_type, iotype] of [
  ['paravirtual', 'read'],
  ['ide', 'write'],
  ['scsi-hd', 'write'],
] as const)
  test(`a ${iotype} that fails on a ${disk_type} disk is repeated on the secondary`, { skip }, async (t) => {
    const made = await rig(t, failing(iotype), { disk_type });
    const { name } = made.guest;
    await runUntilError(made);
    await made.driver.mirror.switchTo(name, 'n2');
    // The next agent repeats the switch, and resumes the guest only once its lease has allowed that.
    const next = made.newDriver();
    await next.mirror.switchTo(name, 'n2');
    await next.mirror.retry(name);
    assert.equal((await next.list())[0]?.state, 'paused');
    await next.resume(name);
    await next.mirror.retry(name);
    await waitFor('the write', 20_000, () => made.hasWrite('secondary'));
    assert.equal(await made.hasWrite('primary'), false);
    await assertSwitched(made);
  });

test('only a retry resumes the guest on its primary replica', { skip }, async (t) => {
  const made = await rig(t, { ...failing('write'), once: true }, {});
  const { driver, guest } = made;
  await runUntilError(made);
  await driver.resume(guest.name);
  await driver.retryWrites(guest.name);
  await driver.start(guest, { paused: false });
  assert.equal((await driver.list())[0]?.state, 'paused');
  await driver.mirror.retry(guest.name);
  await waitFor('the write', 20_000, () => made.hasWrite('primary'));
});

for (const disk_type of ['paravirtual', 'ide'])
  test(`a ${disk_type} disk that fails after it was full is switched too`, { skip }, async (t) => {
    const made = await rig(t, [{ ...failing('write'), errno: 28, once: true }, failing('write')], {
      disk_type,
    });
    const { driver, guest } = made;
    await driver.resume(guest.name);
    await waitFor('the full disk', 60_000, async () => (await driver.list())[0]?.full_disks?.[0] === 0);
    await waitFor('the error', 20_000, async () => {
      await driver.retryWrites(guest.name);
      return (await driver.list())[0]?.paused_by_disks !== undefined;
    });
    const next = made.newDriver();
    await runUntilError({ ...made, driver: next });
    await next.mirror.switchTo(guest.name, 'n2');
    await next.mirror.retry(guest.name);
    await waitFor('the write', 20_000, () => made.hasWrite('secondary'));
  });

test('a switch ends a running backup, so that the guest can migrate', { skip }, async (t) => {
  const made = await rig(t, failing('write'), {});
  const { capture, mirror, describe } = made.driver;
  const { name } = made.guest;
  await runUntilError(made);
  await capture.prepare(name, ['a', 'b']);
  await capture.begin(name, { series: 'daily', id: '1', since: null });
  await capture.serve(name, { whole: false });
  await mirror.switchTo(name, 'n2');
  await mirror.retry(name);
  await waitFor('the write', 20_000, () => made.hasWrite('secondary'));
  await assert.rejects(capture.check(name));
  await capture.end(name);
  await describe(name);
  await assertSwitched(made);
});

const lacks_firmware =
  ((await findProgram('swtpm')) === null || !existsSync('/usr/share/OVMF')) && 'needs swtpm and ovmf';

test('the disks for UEFI variables and the TPM switch too', { skip: skip || lacks_firmware }, async (t) => {
  const made = await rig(t, { event: 'l1_update' }, { uefi: true, tpm: true }, ['uefi', 'tpm']);
  await made.driver.mirror.switchTo(made.guest.name, 'n2');
  await made.driver.resume(made.guest.name);
  await assertSwitched(made);
});
