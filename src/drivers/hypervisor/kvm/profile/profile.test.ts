import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import type { Params } from '../../../../config/model.ts';
import { fillHvParams } from '../../../../config/params.ts';
import { guestSpec, nicSpec } from '../../../testing/guest-spec.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';
import { needsDrain } from '../disks/needs-drain.ts';
import { guestFiles } from '../guest-directory.ts';
import { withHardware } from '../hardware/hardware-revision.ts';
import { kvmArguments } from '../hardware/kvm-arguments.ts';
import { withSlots } from '../hardware/pci-slots.ts';
import { withAccess, withAccessIn } from './disk-access.ts';
import { withProfile } from './guest-hardware.ts';
import { ignoredThreads, withIoThreads } from './io-threads.ts';
import released from './released-arguments.json' with { type: 'json' };

const profile = { hardware_profile: 'tuned-1' };
const volume: GuestDisk = { path: '/dev/vg/a', mode: 'rw', uuid: 'a' };

const filled = (hvparams: Params, kvm: Params = profile): Params =>
  fillHvParams({ hvparams: { kvm }, os_hvp: {} }, { hypervisor: 'kvm', os: '', hvparams });

async function booted(hvparams: Params, given: Partial<GuestSpec> = {}): Promise<GuestSpec> {
  const nics = [nicSpec({ mode: 'bridged' })];
  const asked = guestSpec({ hvparams, vcpus: 2, disks: [volume], nics, ...given });
  const guest = withSlots(withHardware(withProfile(asked, ['pc-i440fx-7.2', 'pc-q35-7.2'])));
  const disks = await Promise.all(guest.disks.map((disk) => withAccess(hvparams, disk, true)));
  return withIoThreads({ ...guest, disks }, 10);
}

const argv = (guest: GuestSpec): readonly string[] =>
  kvmArguments({ qemu: 'qemu', accel: 'kvm', guest, files: guestFiles('/run', 'a'), taps: ['tap0'] });

const additions = [
  'pc-i440fx-7.2',
  'hv-tlbflush,hv-frequencies,hv-stimer-direct',
  'driftfix=slew',
  '"iothread":"skein-io0"',
  '"aio":"native"',
  '"discard":"unmap"',
  'queues=2',
  'free-page-reporting=on',
  'virtio-rng-pci',
];
const additionsOf = (guest: GuestSpec): readonly string[] =>
  additions.filter((text) => argv(guest).join(' ').includes(text));

test('without the profile, the command line is that of release 0.2.0', async () => {
  for (const { hvparams, line } of released as unknown as { hvparams: Params; line: string }[]) {
    assert.equal(argv(await booted(filled(hvparams, {}))).join(' '), line);
    assert.equal(argv(await booted(filled({ ...hvparams, hardware_profile: 'none' }))).join(' '), line);
  }
});

test('the profile adds its hardware, and a setting wins even if it equals the built-in default', async () => {
  assert.deepEqual(additionsOf(await booted(filled({ hyperv: true }))), additions);
  const settings = {
    hyperv: true,
    machine_version: 'pc-i440fx-10.0',
    hyperv_extended: false,
    rtc_driftfix: false,
    disk_iothreads: 0,
    disk_aio: 'threads',
    disk_discard: 'ignore',
    virtio_net_queues: 1,
    free_page_reporting: false,
    virtio_rng: false,
  };
  assert.deepEqual(additionsOf(await booted(filled(settings))), []);
  assert.deepEqual(additionsOf(await booted(filled(profile, settings))), []);
});

test('the profile moves no device, and leaves allocated memory alone', async () => {
  const tight = { kvm_pci_reservations: 4 };
  const [tuned, plain] = [await booted(filled(tight)), await booted(filled(tight, {}))];
  assert.equal(tuned.disks[0]!.slot, plain.disks[0]!.slot);
  assert.equal((await booted(filled({}), { exclusive_memory: true })).hvparams['free_page_reporting'], false);
});

test("the cluster's pinned version holds for both chipsets", async () => {
  const pinned = { ...profile, machine_version: 'pc-i440fx-9.2' };
  for (const [own, cluster, expected] of [
    [{ machine_version: 'q35' }, pinned, 'pc-q35-9.2'],
    [{ secure_boot: true }, pinned, 'pc-q35-9.2'],
    [{ uefi: true }, pinned, 'pc-i440fx-9.2'],
    [{ machine_version: 'pc-q35-8.0' }, pinned, 'pc-q35-8.0'],
    [{ machine_version: 'q35', hardware_profile: 'none' }, pinned, 'q35'],
    [{ secure_boot: true }, profile, 'pc-q35-7.2'],
  ] as const)
    assert.equal((await booted(filled(own, cluster))).hvparams['machine_version'], expected);
});

test('a guest that can fail over is held without its monitor', async () => {
  for (const kind of [{ shared: true }, { awaits_mirror: true }] as const) {
    const guest = await booted(filled({}), { disks: [{ ...volume, ...kind }] });
    assert.match(argv(guest).join(' '), /"aio":"threads"/);
    assert.equal(needsDrain(guest), false);
    assert.equal((await withAccessIn(await booted(filled({})), { ...volume, ...kind })).access, undefined);
  }
});

test("a migration's target drops what its host cannot do", async (t) => {
  const on_old_qemu = withIoThreads(await booted(filled({ disk_iothreads: 2 })), 7);
  assert.doesNotMatch(argv(on_old_qemu).join(' '), /iothread/);
  assert.match(String(ignoredThreads(on_old_qemu)), /before version 10/);

  const arriving = { ...volume, access: 'native' } as const;
  assert.equal((await withAccess(filled({}), arriving, false)).access, 'direct');
  const dir = await mkdtemp(join(tmpdir(), 'profile-'));
  t.after(() => rm(dir, { recursive: true }));
  const path = join(dir, 'part-of-a-large-sector');
  await writeFile(path, Buffer.alloc(512));
  assert.equal((await withAccess(filled({}), { ...arriving, path }, true)).access, undefined);
});
