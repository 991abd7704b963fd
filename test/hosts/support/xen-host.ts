/**
 * A host that boots real Xen under QEMU's emulation. The root of dom0 is this machine's, with Xen's tools on
 * top and changes kept in memory. Two hosts in one directory share a network link and the disk /dev/vda.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { xenImage } from './xen-image.ts';

export interface XenHost {
  /** Its address on the bridge `br0`. */
  readonly address: string;
  /** Runs a shell script as root, and resolves with its output. Rejects if it fails. */
  sh(script: string, timeout_ms?: number): Promise<string>;
  /** Resolves when the host has been reset or powered off. */
  readonly ended: Promise<unknown>;
  powerOff(): Promise<void>;
}

/** Connects a host to other machines, instead of to the second host of its directory. */
export interface Uplink {
  /** The words before QEMU's command, which enter the network namespace of the tap. */
  readonly prefix: readonly string[];
  readonly tap: string;
  readonly address: string;
}

const init = `mount() { /busybox mount "$@"; }
/busybox mkdir /machine /image /changes /host
for tag in machine image; do mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=512000 $tag /$tag; done
mount -t tmpfs tmpfs /changes
/busybox mkdir /changes/upper /changes/work
mount -t overlay -o lowerdir=/image/root:/machine,upperdir=/changes/upper,workdir=/changes/work overlay /host
for dir in share image; do /busybox mkdir -p /host/$dir; mount --bind /$dir /host/$dir; done
mount -t proc proc /host/proc
mount -t xenfs xenfs /host/proc/xen
mount -t sysfs sysfs /host/sys
mount -t cgroup2 cgroup2 /host/sys/fs/cgroup
mount -t devtmpfs devtmpfs /host/dev
/busybox mkdir /host/dev/pts
mount -t devpts devpts /host/dev/pts
mount -t tmpfs tmpfs /host/run
export PATH=/usr/sbin:/usr/bin TMPDIR=/run HOME=/run
exec /busybox switch_root /host /bin/bash /share/boot
`;

/** Starts Xen's daemons, and then runs each script whose name arrives on the control port. */
const boot = `ln -s /proc/self/fd /dev/fd; ln -s fd/0 /dev/stdin; ln -s fd/1 /dev/stdout; ln -s fd/2 /dev/stderr
mkdir -p /run/xen /run/xenstored /run/lock /var/lib/xen /var/lib/xenstored /var/log/xen
ip link set lo up
ip link add br0 type bridge
ip link set eth0 master br0 up
ip address add "$address/24" dev br0
ip link set br0 up
cd /usr/lib/xen-4*/bin
./xenstored --pid-file /run/xenstored.pid
./xen-init-dom0
./xenconsoled
cd /
exec 3<>"$(echo /dev/vport*)"
echo ready >&3
while :; do
  read -r name <&3 || { sleep 1; continue; }
  { bash -e "/share/$name" >"/share/$name.out" 2>&1 </dev/null 3>&-; echo "$name $?" >&3; } &
done
`;

/**
 * Kernel options that save the emulator work: fewer timer interrupts, and fixed addresses, with which it
 * translates each library only once.
 */
export const frugal_kernel = 'xen_timer_slop=10000000 norandmaps init_on_alloc=0 nowatchdog';

function qemuArguments(dir: string, n: 1 | 2, address: string, uplink?: Uplink): readonly string[] {
  const image = xenImage();
  const share = (tag: string, path: string, more: string): readonly string[] => [
    '-virtfs',
    `local,path=${path},mount_tag=${tag},security_model=none,multidevs=remap${more}`,
  ];
  const link = `local.type=unix,local.path=${dir}/link${n},remote.type=unix,remote.path=${dir}/link${3 - n}`;
  const dom0 = `console=hvc0 quiet panic=-1 mitigations=off cryptomgr.notests address=${address} ${uplink ? frugal_kernel : ''}`;
  return [
    '-nodefaults',
    '-no-user-config',
    '-no-reboot',
    '-display',
    'none',
    '-accel',
    'tcg,tb-size=512',
    '-cpu',
    'qemu64,+svm,+npt',
    '-smp',
    uplink ? '1' : '2',
    '-m',
    '3072',
    // The host's clock follows its instructions, so that its timeouts do not depend on the load of this
    // machine. With an uplink it must not, because leases assume that all clocks have the same rate.
    ...(uplink ? [] : ['-icount', 'shift=1']),
    '-uuid',
    `5ce1d0a4-7b39-4c62-9f18-3a6e2d84b70${n}`,
    '-serial',
    `file:${dir}/console${n}`,
    '-kernel',
    `${image}/xen`,
    '-append',
    'dom0_mem=1536M,max:1536M dom0_max_vcpus=1 console=com1 no-real-mode spec-ctrl=no pv-l1tf=false',
    '-initrd',
    `${image}/vmlinux ${dom0},${image}/dom0.initrd`,
    ...share('machine', '/', ',readonly=on'),
    ...share('image', image, ',readonly=on'),
    ...share('share', dir, ''),
    '-drive',
    `if=virtio,format=raw,file=${dir}/disk,file.locking=off`,
    '-device',
    'virtio-rng-pci',
    '-netdev',
    uplink ? `tap,id=link,ifname=${uplink.tap},script=no,downscript=no` : `dgram,id=link,${link}`,
    '-device',
    `virtio-net-pci,netdev=link,romfile=,mac=52:54:00:00:00:0${n}`,
    '-chardev',
    `socket,id=control,path=${dir}/control${n},server=on,wait=off`,
    '-device',
    'virtio-serial-pci',
    '-device',
    'virtserialport,chardev=control',
  ];
}

/** Gives a detached process more of a busy machine, where Linux schedules sessions as groups. */
function favorSession(pid: number | undefined): void {
  const file = `/proc/${pid}/autogroup`;
  if (fs.existsSync(file)) fs.writeFileSync(file, '-8');
}

/** Boots host `n`. It sees `dir` as /share, and the guest's kernel and initramfs in /image. */
export async function bootXenHost(dir: string, n: 1 | 2, uplink?: Uplink): Promise<XenHost> {
  const address = uplink?.address ?? `192.0.2.${n}`;
  for (const [name, text] of Object.entries({ init, boot, disk: Buffer.alloc(2 ** 24) }))
    if (!fs.existsSync(join(dir, name))) fs.writeFileSync(join(dir, name), text);
  const control = join(dir, `control${n}`);
  for (const socket of [control, join(dir, `link${n}`)]) fs.rmSync(socket, { force: true });
  const argv = [...(uplink?.prefix ?? []), 'qemu-system-x86_64', ...qemuArguments(dir, n, address, uplink)];
  const qemu = spawn('setpriv', ['--pdeathsig', 'KILL', ...argv], {
    detached: uplink !== undefined,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const ended = once(qemu, 'close');
  while (!fs.existsSync(control) && qemu.exitCode === null) await sleep(100);
  if (uplink) favorSession(qemu.pid);
  const port = connect(control).on('error', () => undefined);
  const waiting = new Map<string, (status: string) => void>();
  createInterface({ input: port }).on('line', (line) => {
    const [name = '', status = ''] = line.split(' ');
    waiting.get(name)?.(status);
  });

  const answer = (name: string, timeout_ms: number): Promise<string> =>
    Promise.race([
      new Promise<string>((resolve) => waiting.set(name, resolve)),
      ended.then(() => 'the host is off'),
      sleep(timeout_ms, `no answer in ${timeout_ms} ms`, { ref: false }),
    ]);
  const powerOff = async (): Promise<void> => {
    qemu.kill('SIGKILL');
    await ended;
  };
  const problem = await answer('ready', 900_000);
  if (problem !== '') {
    await powerOff();
    throw new Error(`Xen did not boot: ${problem}\n${fs.readFileSync(join(dir, `console${n}`), 'utf8')}`);
  }

  async function sh(script: string, timeout_ms = 600_000): Promise<string> {
    const name = `script-${n}-${waiting.size}`;
    fs.writeFileSync(join(dir, name), script);
    fs.writeFileSync(join(dir, `${name}.out`), '');
    port.write(`${name}\n`);
    const status = await answer(name, timeout_ms);
    const output = fs.readFileSync(join(dir, `${name}.out`), 'utf8');
    if (status !== '0') throw new Error(`a script failed on host ${n} (${status}): ${script}\n${output}`);
    return output;
  }
  return { address, sh, ended, powerOff };
}
