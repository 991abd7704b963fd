import assert from 'node:assert/strict';
import { statSync, symlinkSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import type { GuestSource, SourceGuest } from '../types.ts';
import { openNode } from './node-source.ts';
import { refusal, Scratch } from './testing/support.ts';

/** A node pve1 with the guest 101 and a container, and a second node with the guest 103. */
class Pve extends Scratch {
  constructor(t: TestContext) {
    super(t);
    const ids = {
      101: { node: 'pve1', type: 'qemu' },
      102: { node: 'pve1', type: 'lxc' },
      103: { node: 'pve2', type: 'qemu' },
    };
    this.write('etc/pve/.members', '{"nodename": "pve1"}');
    this.write('etc/pve/.vmlist', JSON.stringify({ ids }));
    this.write('etc/pve/nodes/pve1/lxc/102.conf', 'hostname: box\n');
    this.write(
      'etc/pve/nodes/pve2/qemu-server/103.conf',
      'name: far\nscsi1: ceph:vm-101-both,size=1G\n[old]\nname: web\n',
    );
    const storages = [
      `dir: local\n\tpath ${this.root}/vz`,
      `btrfs: tree\n\tpath ${this.root}/tree\n\tcontent-dirs iso=cd,images=vms`,
      'dir: off\n\tdisable',
      'lvm: lvm\n\tvgname vg',
      'lvmthin: odd\n\tvgname --help',
      'zfspool: zfs\n\tpool tank/data',
      'rbd: ceph\n\tpool vms\n\tnamespace ns\n\tkrbd 1\n\tmonhost 127.0.0.1;::1',
      'iscsi: san',
    ];
    this.write('etc/pve/storage.cfg', storages.join('\n\n'));
    symlinkSync('nodes/pve1/qemu-server', `${this.root}/etc/pve/qemu-server`);
    for (const name of ['qm', 'lvs', 'rbd', 'pvesm']) this.program(name, 'exit 255');
  }

  open(config: string, allowed: readonly string[] = []): Promise<GuestSource> {
    this.write('etc/pve/nodes/pve1/qemu-server/101.conf', config);
    return openNode({ host: this.host, root: this.root, path: null, allowed });
  }

  async describe(config: string, allowed?: readonly string[]): Promise<SourceGuest> {
    return (await this.open(config, allowed)).describe('101');
  }

  /** Returns each remedy with its undo, or else the reason, and then why the state is unknown. */
  async state(config: string, status: string): Promise<readonly string[]> {
    this.program('qm', `[ "$*" = "status 101" ] && [ -n "${status}" ] && echo status: ${status}`);
    const { obstacles, unknown } = await (await this.open(config)).state('101');
    const lines = obstacles.map(({ reason, remedy }) =>
      remedy ? [...remedy.argv, '/', ...remedy.undo].join(' ') : reason,
    );
    return unknown === null ? lines : [...lines, `unknown: ${unknown}`];
  }
}

test('guests are chosen by VMID or by a unique name', async (t) => {
  const pve = new Pve(t);
  pve.write('etc/pve/firewall/101.fw', '[RULES]\nIN DROP');
  const source = await pve.open('name: web');
  assert.deepEqual(await source.list(), ['101', '102']);
  assert.deepEqual((await source.describe('web')).machine.left_out, ['its firewall rules']);
  for (const [id, cause] of Object.entries({
    box: /LXC container/,
    far: /on the node pve2/,
    104: /no guest/,
    '--all': /no guest/,
  }))
    await assert.rejects(source.describe(id), refusal(cause));
  await assert.rejects((await pve.open('name: far')).describe('far'), refusal(/several.*101, 103/));
  await assert.rejects(
    openNode({ host: pve.host, root: `${pve.root}/bin`, path: null, allowed: [] }),
    refusal(/cannot be read/),
  );
});

test('linked clones, volume chains, VMDK, Btrfs and ZFS are found with their real sizes', async (t) => {
  const pve = new Pve(t);
  const chain = ['101/vm-101-disk-0.qcow2', '101/snap-a-vm-101-disk-0.qcow2', '900/base-900-disk-0.raw'].map(
    (name) => `vz/images/${name}`,
  );
  pve.image(chain[2]!);
  pve.image(chain[1]!, '../900/base-900-disk-0.raw');
  pve.image(chain[0]!, 'snap-a-vm-101-disk-0.qcow2');
  const singles = ['vz/images/101/b.vmdk', 'tree/vms/101/c/disk.raw', 'dev/zvol/tank/data/vm-101-disk-1'];
  for (const file of singles) pve.image(file);
  const volumes = [
    'local:900/base-900-disk-0.raw/101/vm-101-disk-0.qcow2',
    'local:101/b.vmdk',
    'tree:101/c.raw',
    'zfs:base-900-disk-1/vm-101-disk-1',
  ];
  const config = volumes.map((volume, at) => `scsi${at}: ${volume},size=9G\n`).join('');
  const guest = await pve.describe(config);
  assert.deepEqual(
    guest.content.disks.map((disk) => pve.files(disk)),
    [chain, ...singles.map((file) => [file])],
  );
  assert.deepEqual(
    guest.machine.disks.map((disk) => disk.size_bytes),
    Array(4).fill(1 << 20),
  );
  assert.deepEqual(await pve.describe(`${config}onboot: 1`), guest);
});

test('volumes outside the storage of the guest are refused unless they are allowed', async (t) => {
  const pve = new Pve(t);
  const foreign = pve.image('vz/images/1010/a.raw');
  pve.image('vz/images/101/a.qcow2', foreign);
  symlinkSync(foreign, `${pve.root}/vz/images/101/link.raw`);
  pve.program('pvesm', `[ "$*" = "path san:lun" ] && echo ${foreign} || echo iscsi://target`);
  for (const [volume, cause] of Object.entries({
    'local:1010/a.raw': /^ide0: .* belongs to the guest 1010/,
    'local:101/../1010/a.raw': /not the name of/,
    'local:101/a.qcow2': /outside/,
    'local:101/link.raw': /outside/,
    'local:101/a.qcow2,format=raw': /as its name says/,
    'ceph:vm-101-both': /shared with the guest 103/,
    'odd:vm-101-a': /vgname/,
    'off:101/a.raw': /disabled/,
    'gone:101/a.raw': /not in \/etc\/pve\/storage.cfg/,
    '--help:a': /neither a volume/,
    'san:direct': /type iscsi/,
    'san:lun': /passed through/,
    [foreign]: /passed through/,
  }))
    await assert.rejects(pve.describe(`ide0: ${volume}`), refusal(cause));
  for (const volume of [foreign, 'san:lun'])
    assert.deepEqual(pve.files((await pve.describe(`ide0: ${volume}`, [foreign])).content.disks[0]), [
      'vz/images/1010/a.raw',
    ]);
});

test('the inactive logical volumes of a chain are activated, and no others', async (t) => {
  const pve = new Pve(t);
  const [top, snapshot] = ['vm-101-disk-1.qcow2', 'snap_vm-101-disk-1_a.qcow2'];
  const describe = (size: number, state: string): Promise<SourceGuest> => {
    pve.program(
      'lvs',
      `printf '  %s:${size}:-wi-${state}-----\\n' ${top} ${snapshot} snap_vm-101-disk-10_a.qcow2`,
    );
    return pve.describe(`scsi0: lvm:${top},size=1M`);
  };
  const inactive = await describe(4 << 20, '-');
  assert.deepEqual(
    inactive.activations,
    [top, snapshot].map((name) => ({
      argv: ['lvchange', '-aey', '-K', `vg/${name}`],
      undo: ['lvchange', '-an', `vg/${name}`],
    })),
  );
  pve.image(`dev/vg/${snapshot}`);
  const { size } = statSync(pve.image(`dev/vg/${top}`, snapshot));
  const active = await describe(size, 'a');
  assert.deepEqual([active.activations, active.machine], [[], inactive.machine]);
  assert.deepEqual(pve.files(active.content.disks[0]), [`dev/vg/${top}`, `dev/vg/${snapshot}`]);
  await assert.rejects(describe(size * 2, 'a'), refusal(/outdated size/));
  pve.image('dev/vg/vm-103-disk-0');
  pve.image(`dev/vg/${top}`, 'vm-103-disk-0');
  await assert.rejects(describe(size, 'a'), refusal(/outside/));
});

test('a Ceph image is exported with the settings of its storage', async (t) => {
  const pve = new Pve(t);
  const keyring = pve.write('etc/pve/priv/ceph/ceph.keyring', '');
  pve.program('rbd', `echo '{"size": 4096}'`);
  const options = [
    '--mon_host=127.0.0.1,[::1]',
    '--id=admin',
    `--keyring=${keyring}`,
    '--auth_client_required=cephx',
  ];
  assert.deepEqual((await pve.describe('virtio0: ceph:base-9-disk-0/vm-101-disk-0')).content.disks, [
    {
      kind: 'program',
      size_bytes: 4096,
      argv: ['rbd', ...options, 'export', '--no-progress', 'vms/ns/vm-101-disk-0', '-'],
    },
  ]);
});

test('HA lets go of a guest before it is shut down', async (t) => {
  const pve = new Pve(t);
  pve.write('etc/pve/ha/resources.cfg', 'vm: 101\n\tgroup a\n\nvm: 1010\n\tstate ignored\n');
  assert.deepEqual(await pve.state('onboot: 1', 'running'), [
    'ha-manager set vm:101 --state ignored / ha-manager set vm:101 --state started',
    'qm set 101 --onboot 0 / qm set 101 --onboot 1',
    'qm shutdown 101 --forceStop 0 --timeout 600 / qm start 101',
  ]);
  pve.write('etc/pve/ha/resources.cfg', 'vm: 101\n\tstate disabled\n');
  assert.match(String(await pve.state('onboot: 0', 'stopped')), /--state disabled$/);
  pve.write('etc/pve/ha/resources.cfg', 'vm: 101\n\tstate ignored\n');
  pve.write('etc/pve/ha/manager_status', '{"service_status": {"vm:101": {"state": "started"}}}');
  assert.equal((await pve.state('onboot: 0', 'stopped')).length, 1);
  pve.write('etc/pve/ha/manager_status', '{"service_status": {}}');
  assert.deepEqual(await pve.state('onboot: 0\n[PENDING]\ncores: 2\n[old]\nvmstate: a:b', 'stopped'), []);
});

test('a guest counts as stopped only if that is certain', async (t) => {
  const pve = new Pve(t);
  for (const [config, status, expected] of [
    ['cores: 1', 'paused', /^it is paused/],
    ['cores: 1', 'io-error', /state io-error$/],
    ['cores: 1', '', /^unknown: qm status/],
    ['vmstate: a:b', 'stopped', /^it is hibernated/],
    ['lock: backup', 'stopped', /^it has the lock "backup"/],
    ['cores: 1\n[PENDING]\ndelete: scsi1', 'running', /^it has pending changes/],
  ] as const)
    assert.match(String(await pve.state(config, status)), expected);
  pve.write('etc/pve/.members', '{"nodename": "pve1", "cluster": {"quorate": 0}}');
  assert.match(String(await pve.state('cores: 1', 'stopped')), /^unknown: .*no quorum/);
  pve.write('etc/pve/ha/resources.cfg/unreadable', '');
  await assert.rejects(pve.state('cores: 1', 'stopped'), refusal(/resources.cfg/));
});
