/**
 * A host with Debian's own kernel, emulated by QEMU, that runs one command. The emulated AMD processor
 * supports virtualisation, so KVM and vhost work in it, and it has an IPMI controller. Its root is this
 * machine's, read-only, with an empty /run. It has no network interface.
 */

import { execFileSync, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { qemuPathPrefix } from '../qemu10.ts';

const programs = ['qemu-system-x86_64', 'busybox', 'cpio', 'depmod', 'modprobe', 'apt-get', 'dpkg-deb'];
const kvm_modules = [
  'virtio_pci',
  '9pnet_virtio',
  '9p',
  'kvm-amd',
  'vhost_net',
  'bridge',
  'ipmi_si',
  'ipmi_watchdog',
];
/**
 * QEMU 7.2 can overlook an interrupt that arrives while it emulates VMRUN, because `helper_vmrun` changes the
 * pending requests without the lock. The next interrupt repairs that. With a one-shot timer none follows, and
 * the host hangs.
 */
const periodic_timer = 'nohz=off highres=off';
/**
 * With a thread for each CPU, QEMU 7.2 and 10 can keep an outdated translation of code that another CPU has
 * changed. The kernel patches itself when the first KVM guest starts, and then runs into a removed breakpoint
 * forever. A host without KVM keeps its threads, because one thread is too slow for an agent.
 */
const one_thread = 'tcg,thread=single';
export const systemd = '/lib/systemd/systemd';
const status_marker = 'emulated host: the command ended with status ';

export interface HostRun {
  /** The command's exit status, or null if the host was reset before the command ended. */
  readonly status: number | null;
  /** Everything that was written to its console. */
  readonly output: string;
}

export interface HostOptions {
  /**
   * Two NUMA nodes, each with half of the memory. With several threads per core, the CPU is Intel's and has
   * no KVM.
   */
  readonly numa?: { readonly cores_each: number; readonly threads_per_core: number };
  /**
   * The first process is systemd. It knows only the units in /run/units, and runs the command as one of them.
   */
  readonly with_systemd?: boolean;
}

function hardware({ numa }: HostOptions): readonly string[] {
  const amd = ['-cpu', 'EPYC,+svm,+npt'];
  if (numa === undefined) return ['-accel', 'tcg', ...amd];
  const { cores_each, threads_per_core } = numa;
  const each = cores_each * threads_per_core;
  return [
    // QEMU cannot emulate the threads of an AMD processor.
    ...(threads_per_core > 1 ? ['-accel', 'tcg', '-cpu', 'Nehalem'] : ['-accel', one_thread, ...amd]),
    '-smp',
    `${2 * each},sockets=2,cores=${cores_each},threads=${threads_per_core}`,
    ...[0, 1].flatMap((node) => [
      '-object',
      `memory-backend-ram,id=ram${node},size=1024M`,
      '-numa',
      `node,nodeid=${node},memdev=ram${node},cpus=${node * each}-${(node + 1) * each - 1}`,
    ]),
  ];
}

/** Why no emulated host can be started on this machine; false if one can. */
export async function whyNoEmulatedHost(): Promise<string | false> {
  if (process.getuid?.() !== 0) return 'needs root';
  if (process.arch !== 'x64') return 'needs an x86-64 machine, whose programs the emulated host runs';
  for (const program of programs) {
    if ((await findProgram(program)) === null)
      return `needs ${program}: apt-get install qemu-system-x86 busybox-static cpio kmod`;
  }
  return false;
}

function run(argv: readonly string[], cwd = '/'): string {
  return execFileSync(argv[0] ?? '', argv.slice(1), { cwd, encoding: 'utf8', timeout: 240_000 });
}

/**
 * A cached directory with `vmlinuz`, and `modules/`, whose files sort in the order in which they must be
 * loaded.
 */
export function kernelDirectory(modules: readonly string[] = kvm_modules): string {
  const name = /Depends: (linux-image-\S+)/.exec(run(['apt-cache', 'depends', 'linux-image-amd64']))?.[1];
  if (name === undefined)
    throw new Error('apt knows no package linux-image-amd64: run apt-get update on Debian');
  const cache = process.env['SKEIN_TEST_CACHE'] || join(tmpdir(), 'skein-test-cache');
  const dir = join(cache, `emulated-host-${name}-${hash('sha256', modules.join()).slice(0, 8)}`);
  if (fs.existsSync(dir)) return dir;
  fs.mkdirSync(cache, { recursive: true });
  const work = fs.mkdtempSync(`${dir}.`);
  try {
    const version = name.slice('linux-image-'.length);
    run(['apt-get', '-qq', '-o', 'APT::Sandbox::User=root', 'download', name], work);
    run(['dpkg-deb', '--extract', ...fs.globSync('*.deb', { cwd: work }), '.'], work);
    if (!fs.existsSync(join(work, 'lib'))) fs.symlinkSync('usr/lib', join(work, 'lib'));
    run(['depmod', '--basedir', work, version]);
    const needed = run(['modprobe', '-d', work, '-S', version, '--all', '--show-depends', ...modules]);
    const files = new Set(needed.match(/(?<=^insmod )\S+/gm));
    fs.mkdirSync(join(work, 'result/modules'), { recursive: true });
    for (const [index, file] of [...files].entries())
      fs.copyFileSync(file, join(work, 'result/modules', `${100 + index}-${basename(file)}`));
    fs.copyFileSync(join(work, 'boot', `vmlinuz-${version}`), join(work, 'result/vmlinuz'));
    fs.renameSync(join(work, 'result'), dir);
  } finally {
    fs.rmSync(work, { recursive: true, force: true });
  }
  return dir;
}

const command_unit = `[Unit]
DefaultDependencies=no
[Service]
ExecStart=/bin/sh /run/command
StandardOutput=tty
`;

function commandScript(argv: readonly string[]): string {
  const words = argv.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(' ');
  return `export PATH=${qemuPathPrefix()}${dirname(process.execPath)}:/usr/sbin:/usr/bin:/sbin:/bin TMPDIR=/run HOME=/run
${words} 2>&1
echo "${status_marker}$?"
exec busybox poweroff -f
`;
}

function initScript({ with_systemd }: HostOptions): string {
  const first = with_systemd ? `${systemd} --unit=command.service` : '/bin/sh /run/command';
  return `#!/busybox sh
for module in /modules/*; do /busybox insmod "$module"; done
/busybox mkdir /host
/busybox mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=512000 root /host
/busybox mount -t proc proc /host/proc
/busybox mount -t sysfs sysfs /host/sys
/busybox mount -t cgroup2 cgroup2 /host/sys/fs/cgroup
/busybox mount -t devtmpfs devtmpfs /host/dev
/busybox mount -t tmpfs tmpfs /host/run
/busybox ip link set lo up
/busybox mkdir /host/run/units
/busybox cp /command /host/run
/busybox cp /command.service /host/run/units
export SYSTEMD_LOG_LEVEL=warning SYSTEMD_UNIT_PATH=/run/units SYSTEMD_GENERATOR_PATH=/run/none
exec /busybox switch_root /host ${first}
`;
}

/** Packs the directory into its file `initrd`, together with the kernel's modules, busybox and `init`. */
export function writeInitrd(dir: string, kernel: string, busybox: string, init: string): void {
  fs.cpSync(join(kernel, 'modules'), join(dir, 'modules'), { recursive: true });
  fs.copyFileSync(busybox, join(dir, 'busybox'));
  fs.writeFileSync(join(dir, 'init'), init, { mode: 0o755 });
  const input = fs.readdirSync(dir, { recursive: true }).join('\n');
  execFileSync('cpio', ['--quiet', '-o', '-H', 'newc', '-O', 'initrd'], { cwd: dir, input, timeout: 60_000 });
}

/** Boots a host, runs `argv` in it as root, and resolves when the host is off. `onLine` sees its console. */
export async function runInEmulatedHost(
  argv: readonly string[],
  timeout_ms: number,
  onLine: (line: string) => void = () => undefined,
  options: HostOptions = {},
): Promise<HostRun> {
  const kernel = kernelDirectory();
  const dir = fs.mkdtempSync(join(tmpdir(), 'emulated-host-'));
  try {
    fs.writeFileSync(join(dir, 'command'), commandScript(argv));
    fs.writeFileSync(join(dir, 'command.service'), command_unit);
    writeInitrd(dir, kernel, (await findProgram('busybox')) ?? '', initScript(options));
    const qemu = spawn(
      'setpriv',
      [
        '--pdeathsig',
        'KILL',
        'qemu-system-x86_64',
        '-nodefaults',
        '-no-user-config',
        '-no-reboot',
        ...hardware(options),
        '-m',
        '2048',
        '-display',
        'none',
        '-serial',
        'stdio',
        '-kernel',
        join(kernel, 'vmlinuz'),
        '-initrd',
        join(dir, 'initrd'),
        '-append',
        `console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests ${periodic_timer}`,
        '-virtfs',
        'local,path=/,mount_tag=root,security_model=none,readonly=on,multidevs=remap',
        '-device',
        'ipmi-bmc-sim,id=bmc',
        '-device',
        'isa-ipmi-kcs,bmc=bmc',
      ],
      { stdio: ['ignore', 'pipe', 'pipe'], timeout: timeout_ms, killSignal: 'SIGKILL' },
    );
    let output = '';
    for (const stream of [qemu.stdout, qemu.stderr]) {
      createInterface({ input: stream }).on('line', (line) => {
        if (line.includes("TCG doesn't support requested feature")) return;
        output = `${output}${line}\n`.slice(-1_000_000);
        onLine(line);
      });
    }
    const [code] = await once(qemu, 'close');
    if (qemu.killed) throw new Error(`the emulated host was still on after ${timeout_ms} ms:\n${output}`);
    if (code !== 0) throw new Error(`the emulated host's QEMU failed with status ${code}:\n${output}`);
    const status = new RegExp(`${status_marker}(\\d+)`).exec(output)?.[1];
    return { status: status === undefined ? null : Number(status), output };
  } finally {
    fs.rmSync(dir, { recursive: true, force: true });
  }
}
