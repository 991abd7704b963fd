import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomFrom } from '../../../src/placement/model/random.ts';
import { decodeText } from '../../../src/text/decode.ts';
import { untidyForms } from '../../../src/text/testing/variants.ts';
import { ImportError } from '../types.ts';
import { parseGuestConfig } from './config.ts';
import { refusal } from './testing/support.ts';
import { type Translation, translate } from './translate.ts';

const read = (text: string): Translation => translate(parseGuestConfig(text), '101');

const sample = `#B%C3%BCro%3A accounts
agent: 1,fstrim_cloned_disks=1
bios: ovmf
boot: order=ide2;scsi10;net0
cores: 3
efidisk0: fast:vm-101-disk-0,efitype=4m,pre-enrolled-keys=1,size=4M
ide2: none,media=cdrom
machine: pc-q35-9.2+pve1
memory: current=4096
name: books
net0: e1000e=BC:24:11:00:00:0A,bridge=vmbr0,link_down=1,tag=7,trunks=20;6-8
ostype: win11
scsi10: fast:vm-101-disk-1,size=1.5G
scsi2: size=512,volume=fast:vm-101-disk-2
scsihw: virtio-scsi-single
smbios1: uuid=0A0B0C0D-1111-2222-3333-444455556666
sockets: 2
tpmstate0: fast:vm-101-disk-3,version=v2.0

[PENDING]
memory: 8192

[special:cloudinit]
name: other

[before]
hostpci0: 01:00
scsi0: fast:vm-101-disk-9
`;

test('only the current configuration is translated', () => {
  const { machine, disks, uefi_variables, tpm_state } = read(sample);
  assert.deepEqual(machine, {
    name: 'books',
    description: 'Büro: accounts',
    vcpus: 6,
    topology: { sockets: 2, cores: 3, threads: 1 },
    memory_mib: 4096,
    firmware: 'efi',
    chipset: 'q35',
    smbios_uuid: '0a0b0c0d-1111-2222-3333-444455556666',
    secure_boot: true,
    tpm: true,
    is_windows: true,
    disks: [512, 3 << 29].map((size_bytes) => ({ size_bytes, file: null, bus: 'virtio-scsi' })),
    nics: [
      {
        model: 'e1000e',
        network: 'vmbr0',
        mac: 'bc:24:11:00:00:0a',
        vlan: 7,
        trunks: [6, 8, 20],
        is_disconnected: true,
      },
    ],
    boot_disk: 1,
    has_local_time: true,
    has_guest_agent: true,
    left_out: ['snapshots ("before")', 'pending changes of the configuration'],
  });
  assert.deepEqual(
    [...disks, uefi_variables, tpm_state].map((drive) => drive?.file),
    [2, 1, 0, 3].map((n) => `fast:vm-101-disk-${n}`),
  );
});

test('absent settings have the defaults of Proxmox', () => {
  assert.partialDeepStrictEqual(read('scsi0: a:vm-101-disk-0').machine, {
    name: 'vm101',
    vcpus: 1,
    memory_mib: 512,
    firmware: 'bios',
    chipset: 'pc',
    has_local_time: false,
    disks: [{ bus: 'lsi53c895a' }],
  });
  assert.partialDeepStrictEqual(read('bios: ovmf\nefidisk0: a:b,pre-enrolled-keys=1\ntpmstate0: a:c'), {
    machine: { secure_boot: false, tpm: true },
    uefi_variables: null,
    tpm_state: null,
  });
});

test('the old form of the boot order and hot-plugged CPUs are understood', () => {
  const { machine } = read(
    'boot: nc\nbootdisk: virtio0\nide0: a:b\nvirtio0: a:c\nnet0: virtio,bridge=b\ncores: 2\nsockets: 2\nvcpus: 3',
  );
  assert.partialDeepStrictEqual(machine, {
    boot_disk: 1,
    vcpus: 3,
    topology: { sockets: 1, cores: 3 },
    left_out: ['booting from the network first'],
  });
});

test('an IDE disk of a q35 machine is a SATA disk to the guest', () => {
  assert.equal(read('machine: q35\nide0: a:b').machine.disks[0]?.bus, 'sata');
});

test('settings that are left out are listed without their secrets', () => {
  for (const [line, loss] of [
    ['unused3: a:b', /^unused disks \(unused3\)$/],
    ['cdrom: a:iso/x.iso,media=cdrom', /^CD-ROMs \(ide2\)$/],
    ['ide0: a:101/vm-101-cloudinit.qcow2\ncipassword: secret', /^the cloud-init drive \(ide0\)/],
    ['sata0: a:b,serial=secret,mbps_rd=5,ro=0', /^serial numbers.*;I\/O limits \(sata0\)$/],
    ['args: -fw_cfg name=x,string=secret', /^custom QEMU arguments/],
    ['usb0: spice,usb3=1', /^other devices \(usb0\)$/],
    ['ostype: wxp', /cirrus/],
    ['novelty: secret', /^other settings \(novelty\)$/],
  ] as const) {
    const losses = read(line).machine.left_out.join(';');
    assert.match(losses, loss);
    assert.doesNotMatch(losses, /secret/);
  }
});

test('a refusal names its cause', () => {
  for (const [text, cause] of [
    ['arch: amd64\nrootfs: a:b', /LXC container/],
    ['arch: aarch64', /architecture "aarch64"/],
    ['parallel0: /dev/parport0\nserial0: /dev/ttyS0', /passed-through.*\(parallel0, serial0\)/],
    ['args: -drive file=/x', /with -drive/],
    ['args: -device vfio-pci,host=1:0.0', /with vfio-pci/],
    ['amd-sev: type=snp', /amd-sev/],
    ['cores: 1\nscsi0 a:b', /line 2/],
    ['scsi0: a:b\nscsi0: a:c', /scsi0 a second value/],
    ['scsi0: size=1G', /scsi0 names no volume/],
    ['memory:', /memory is ""/],
    ['net0: virtio,trunks=1-99999999', /a trunk of net0/],
    ['', /no settings/],
  ] as const)
    assert.throws(() => read(text), refusal(cause));
});

test('the forms in which editors save a configuration give the same result', () => {
  for (const [form, bytes] of Object.entries(untidyForms(sample)))
    assert.deepEqual(read(decodeText(bytes)), read(sample), form);
});

test('generated configurations translate to what was generated', () => {
  for (let seed = 0; seed < 300; seed++) {
    const random = randomFrom(seed);
    const upTo = (max: number): number => 1 + Math.floor(random() * max);
    const slots = (count: number): number[] => [...Array(count).keys()].filter(() => random() < 0.3);
    const disks = Object.entries({ ide: 4, scsi: 31, sata: 6, virtio: 16 }).flatMap(([bus, count]) =>
      slots(count).map((slot) => ({ key: bus + slot, bus: bus.replace('scsi', 'pvscsi'), mib: upTo(1e6) })),
    );
    const nics = slots(32).map((slot) => ({
      slot,
      model: random() < 0.5 ? 'virtio' : 'vmxnet3',
      mac: `02:00:00:00:00:${10 + slot}`,
      network: `br${upTo(9)}`,
      vlan: upTo(4094),
    }));
    const [cores, memory, boot] = [upTo(64), upTo(1e6), upTo(disks.length) - 1];
    const lines = [
      `scsihw: pvscsi\ncores: ${cores}\nmemory: ${memory}\nboot: order=${disks[boot]?.key}`,
      ...disks.map(({ key, mib }) => `${key}: a:vm-101-${key},size=${mib}M`),
      ...nics.map(
        (nic) =>
          `net${nic.slot}: ${nic.model}${random() < 0.5 ? ',macaddr' : ''}=${nic.mac},bridge=${nic.network},tag=${nic.vlan}`,
      ),
    ];
    const { machine } = read(lines.sort(() => random() - 0.5).join('\n'));
    assert.deepEqual(
      [machine.vcpus, machine.memory_mib, machine.boot_disk ?? 0, machine.disks, machine.nics],
      [
        cores,
        memory,
        boot,
        disks.map(({ bus, mib }) => ({ bus, file: null, size_bytes: mib * 2 ** 20 })),
        nics.map(({ slot: _, ...nic }) => nic),
      ],
      `seed ${seed}`,
    );
  }
});

test('a mutated configuration gives a valid machine or a refusal', () => {
  const insertions = [
    '',
    '\n',
    ',',
    '=',
    '-',
    '0',
    '[',
    '%',
    '\0',
    '__proto__',
    ...[...'9 ;a'].map((each) => each.repeat(20_000)),
  ];
  for (let seed = 0; seed < 2_000; seed++) {
    const random = randomFrom(seed);
    const at = Math.floor(random() * sample.length);
    const text = sample.slice(0, at) + insertions[seed % insertions.length] + sample.slice(at + random() * 8);
    try {
      const { machine, disks } = read(text);
      for (const count of [machine.vcpus, machine.memory_mib])
        assert.ok(Number.isSafeInteger(count) && count > 0);
      assert.equal(machine.topology!.sockets * machine.topology!.cores, machine.vcpus);
      assert.equal(machine.disks.length, disks.length);
    } catch (error) {
      assert.ok(error instanceof ImportError && error.message.length < 400, `seed ${seed}: ${error}`);
    }
  }
});
