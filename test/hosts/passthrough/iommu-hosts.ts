/**
 * A cluster of two emulated hosts with an IOMMU, in which Debian's kernel passes emulated devices through
 * with real VFIO. A witness on this machine gives it a third vote, and takes the commands because it is
 * faster.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { installed } from '../../cluster/installation.ts';
import { type CleanUp, type CliResult, waitUntil } from '../../cluster/support.ts';
import { kernelDirectory, writeInitrd } from '../support/emulated-host.ts';
import { ok, servicesScript, type UmlHost, withUmlHosts } from '../support/uml-hosts.ts';

const root = resolve(import.meta.dirname, '../../..');
export const slow_ms = 400_000;

const modules = [
  ...['virtio_pci', '9pnet_virtio', '9p', 'virtio_net', 'virtio_blk', 'crc32c_generic', 'ext4', 'overlay'],
  ...[
    'bridge',
    'tun',
    'vfio_iommu_type1',
    'vfio-pci',
    'nvme',
    'xhci-pci',
    'usb-storage',
    'sd_mod',
    'i6300esb',
  ],
];

/** Each host has these devices. */
export const addresses = {
  own_disk: '0000:00:03.0',
  uplink: '0000:00:05.0',
  watchdog: '0000:00:06.0',
  console: '0000:00:07.0',
  xhci: '0000:00:0a.0',
  nvme: '0000:01:00.0',
  scratch: '0000:02:00.0',
  usb: 'usb-2-1',
};

export type TestDisk = 'nvme' | 'scratch' | 'usb';

/** It counts twice a second, and writes the count to the second sector of its first two disks. */
const boot_sector = Buffer.from(
  [
    '31c0 8ed8 8ec0', // DS and ES are 0.
    '66ff060080', // Raise the count at 0x8000.
    ...['80', '81'].map((drive) => `b80103 bb0080 b90200 ba${drive}00 cd13`), // Write it through the BIOS.
    'b90900 fb f4 e2fd', // Wait for nine ticks of the timer.
    'ebd6',
  ]
    .join('')
    .replaceAll(' ', '')
    .padEnd(1020, '0')
    .concat('55aa'),
  'hex',
);

function initScript(n: number): string {
  const agent = `${root}/bin/skeind --listen 10.99.0.${n}:1820 --rapi-listen none --mond-listen none --election-ms 4000`;
  return `#!/busybox sh
/busybox mkdir /box /lower /disk /host /proc
/busybox --install -s /box
export PATH=/box
for module in /modules/*; do insmod "$module"; done
mount -t devtmpfs devtmpfs /dev
mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=512000 root /lower
mount -t ext4 /dev/vda /disk
mkdir -p /disk/upper /disk/work /disk/data /disk/srv/file-storage
mount -t overlay -o lowerdir=/lower,upperdir=/disk/upper,workdir=/disk/work overlay /host
mkdir -p /host/var/lib/skein /host/srv/skein
mount --bind /disk/data /host/var/lib/skein
mount --bind /disk/srv /host/srv/skein
mount -t proc proc /host/proc
mount -t sysfs sysfs /host/sys
mount -t cgroup2 cgroup2 /host/sys/fs/cgroup
mount -t devtmpfs devtmpfs /host/dev
mount -t tmpfs tmpfs /host/run
cat >/host/run/services <<'SERVICES'
export PATH=${root}/node_modules/.bin:/usr/sbin:/usr/bin HOME=/root SKEIN_WATCHDOG=none SKEIN_ALLOW_EMULATION=yes
ln -sfn /proc/self/fd /dev/fd
${servicesScript(n, 'eth', agent)}
SERVICES
exec switch_root /host /bin/sh /run/services
`;
}

function machine(dir: string, n: number, busybox: string): readonly string[] {
  const kernel = kernelDirectory(modules);
  const boot = join(dir, 'boot');
  const drive = (name: string) => [
    '-drive',
    `if=none,id=${name},format=raw,file=${join(dir, `${name}.img`)}`,
  ];
  if (!fs.existsSync(boot)) {
    fs.mkdirSync(boot);
    writeInitrd(boot, kernel, busybox, initScript(n));
    for (const name of ['nvme', 'scratch', 'usb']) {
      fs.writeFileSync(join(dir, `${name}.img`), boot_sector);
      fs.truncateSync(join(dir, `${name}.img`), 16 << 20);
    }
  }
  const devices = [
    'intel-iommu,intremap=on,caching-mode=on',
    'virtio-9p-pci,fsdev=root,mount_tag=root,addr=2',
    'virtio-blk-pci,drive=own,addr=3',
    `virtio-net-pci,netdev=net98,mac=52:54:00:98:00:0${n},addr=4`,
    `virtio-net-pci,netdev=net99,mac=52:54:00:99:00:0${n},addr=5`,
    'i6300esb,addr=6',
    'VGA,addr=7',
    ...[1, 2].map((port) => `pcie-root-port,id=port${port},chassis=${port},addr=${7 + port}`),
    `nvme,bus=port1,serial=data-${n},drive=nvme`,
    `nvme,bus=port2,serial=scratch-${n},drive=scratch`,
    'qemu-xhci,id=xhci,addr=0xa',
    `usb-storage,id=stick,port=1,serial=stick-${n},drive=usb`,
  ];
  return [
    ...['qemu-system-x86_64', '-nodefaults', '-no-user-config', '-no-reboot', '-display', 'none'],
    ...['-machine', 'q35', '-accel', 'tcg', '-m', '2048', '-uuid', `5ce10000-0000-4000-8000-12345678900${n}`],
    ...['-serial', 'stdio', '-monitor', `unix:${join(dir, 'monitor.sock')},server=on,wait=off`],
    ...['-kernel', join(kernel, 'vmlinuz'), '-initrd', join(boot, 'initrd')],
    ...[
      '-append',
      'console=ttyS0 quiet panic=-1 intel_iommu=on mitigations=off cryptomgr.notests no_timer_check',
    ],
    ...['-fsdev', 'local,id=root,path=/,security_model=none,readonly=on,multidevs=remap'],
    ...['-drive', `if=none,id=own,format=raw,file=${join(dir, '0.img')}`],
    ...['nvme', 'scratch', 'usb'].flatMap(drive),
    ...[98, 99].flatMap((net) => ['-netdev', `tap,id=net${net},ifname=h${n}-${net},script=no,downscript=no`]),
    ...devices.flatMap((device) => ['-device', device]),
  ];
}

export interface IommuHost extends UmlHost {
  /** The count that a guest has last written to this device, read from outside of the host. */
  countOn(disk: TestDisk): number;
  unplugUsb(): Promise<void>;
  /** Plugs the same USB disk into another port. */
  replugUsb(): Promise<void>;
}

function withDevices(host: UmlHost, n: number): IommuHost {
  const dir = join(host.socket, '..');
  async function monitor(...commands: readonly string[]): Promise<void> {
    const connection = connect(join(dir, 'monitor.sock')).setEncoding('utf8');
    let output = '';
    connection.on('data', (text: string) => {
      output += text;
    });
    connection.write(commands.map((command) => `${command}\n`).join(''));
    await waitUntil(
      async () => output.split('(qemu)').length > commands.length + 1,
      "the host's monitor",
      slow_ms,
    );
    connection.destroy();
  }
  return {
    ...host,
    countOn: (disk) => fs.readFileSync(join(dir, `${disk}.img`)).readUInt32LE(512),
    unplugUsb: () => monitor('device_del stick'),
    replugUsb: () =>
      monitor(
        `drive_add 0 if=none,id=usb2,format=raw,file=${join(dir, 'usb.img')}`,
        `device_add usb-storage,id=stick,bus=xhci.0,port=2,serial=stick-${n},drive=usb2`,
      ),
  };
}

export interface IommuCluster {
  readonly hosts: readonly [IommuHost, IommuHost];
  skein(...args: readonly string[]): Promise<CliResult>;
}

export async function withIommuCluster(t: CleanUp): Promise<IommuCluster> {
  const busybox = (await findProgram('busybox')) ?? '';
  const hosts = await withUmlHosts(t, 2, '', { machine: (dir, n) => machine(dir, n, busybox) });
  const dir = fs.mkdtempSync(join(tmpdir(), 'skein-witness-'));
  const witness = spawn(
    'setpriv',
    [
      ...['--pdeathsig', 'TERM', 'ip', 'netns', 'exec', hosts[0]!.namespace],
      // `ip netns exec` makes a mount namespace, so the witness's storage directory is not this machine's.
      ...['sh', '-c', 'mount -t tmpfs witness /srv && exec "$@"', 'sh', installed('skeind')],
      ...[
        '--name',
        'witness',
        '--listen',
        '10.99.0.254:1820',
        '--rapi-listen',
        'none',
        '--mond-listen',
        'none',
      ],
      ...[
        '--election-ms',
        '4000',
        ...['data', 'run', 'log'].flatMap((name) => [`--${name}`, join(dir, name)]),
      ],
    ],
    { stdio: 'ignore', env: { ...process.env, SKEIN_WATCHDOG: 'none', SKEIN_ALLOW_EMULATION: 'yes' } },
  );
  const ended = once(witness, 'exit');
  t.after(async () => {
    witness.kill('SIGTERM');
    await ended;
    fs.rmSync(dir, { recursive: true, force: true });
  });
  const socket = join(dir, 'run/api.sock');
  const skein: IommuCluster['skein'] = (...args) =>
    new Promise((done) => {
      execFile(
        installed('skein'),
        ['--socket', socket, ...args],
        { timeout: 4 * slow_ms },
        (error, stdout, stderr) =>
          done({ code: error === null ? 0 : Number(error.code ?? 255), stdout, stderr }),
      ).stdin?.end();
    });
  await waitUntil(async () => fs.existsSync(socket), 'the witness', slow_ms);
  // Emulated hosts are slow, and a late renewal would kill the guests under test.
  const settings = ['--enabled-disk-templates', 'file,diskless', '--ha', 'lease_ms=30s,renew_ms=3s'];
  await ok(skein('cluster', 'init', '--primary-ip', '10.99.0.254', ...settings, 'iommu'));
  await ok(skein('node', 'modify', '--vm-capable', 'no', 'witness'));
  for (const host of hosts) {
    const [token = ''] = /skein-join-\S+/.exec(await ok(skein('node', 'add', host.name))) ?? [];
    // The first attempts may time out while the emulator translates the agent's code.
    const joins = async () => (await host.skein('join', token)).code === 0;
    await waitUntil(joins, `the join of ${host.name}`, slow_ms, 1_000);
  }
  return { hosts: [withDevices(hosts[0]!, 1), withDevices(hosts[1]!, 2)], skein };
}
