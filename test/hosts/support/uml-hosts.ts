/**
 * Hosts with a kernel of their own, for what needs the device mapper. Each is Debian's User-Mode Linux with
 * one CPU, and runs the real agent of this checkout. Its root is this machine's, under a private overlay that
 * survives a power loss. The hosts share a switch in a network namespace of their own. They have no udev, so
 * LVM creates its device nodes itself.
 */
import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { connect, type Socket } from 'node:net';
import { availableParallelism, tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { shellWord } from '../../../src/text/escape.ts';
import { installed } from '../../cluster/installation.ts';
import { type CleanUp, type CliResult, waitUntil } from '../../cluster/support.ts';
import { qemuPathPrefix } from '../qemu10.ts';

const root = resolve(import.meta.dirname, '../../..');
const command_timeout_ms = 300_000;
const status_marker = 'uml host: status ';

/**
 * The CPU of the first host. CI sets it, so that the hosts of two concurrent test files do not share a CPU.
 */
const first_cpu = Number(process.env.SKEIN_TEST_FIRST_CPU ?? 0);

export interface UmlHost {
  readonly name: string;
  /** Its address on the switch, on the bridge `br0`. */
  readonly address: string;
  /** The network namespace of the switch, in which this machine has the address 10.99.0.254. */
  readonly namespace: string;
  /** Empty block devices of 1 GiB each. */
  readonly disks: readonly string[];
  /** Its agent's socket, forwarded to this machine. */
  readonly socket: string;
  /** Runs a shell script in the host. Both of its outputs are in `stdout`. */
  sh(script: string): Promise<CliResult>;
  /** Starts a command, and returns its input and output. Write to it only after it has printed something. */
  attach(command: string): Socket;
  /** Passes on each line of a command's output, until the host is powered off. */
  follow(command: string, onLine: (line: string) => void): void;
  /** Runs `skein` on this machine against the host's agent, which is much faster than running it inside. */
  skein(...args: readonly string[]): Promise<CliResult>;
  /** What its kernel, keeper and agent have logged. */
  consoleLog(): string;
  /** Resolves when the agent answers. */
  powerOn(): Promise<void>;
  powerOff(): Promise<void>;
  /** Plugs or unplugs its cable to the other hosts. `sh` and `skein` use another one. */
  setLink(up: boolean): void;
  /** Stops or continues its kernel, as if the machine hung. */
  setFrozen(frozen: boolean): void;
}

/** Why no such host can be started on this machine; false if one can. */
export async function whyNoUmlHosts(): Promise<string | false> {
  if (process.getuid?.() !== 0) return 'needs root';
  for (const program of ['linux.uml', 'lvm', 'thin_check', 'socat', 'modprobe', 'mkfs.ext4'])
    if ((await findProgram(program)) === null)
      return `needs ${program}: apt-get install user-mode-linux lvm2 thin-provisioning-tools socat kmod e2fsprogs`;
  return false;
}

/** The standard output of a command that must succeed. */
export async function ok(running: Promise<CliResult>): Promise<string> {
  const { code, stdout, stderr } = await running;
  if (code !== 0) throw new Error(`a command failed with status ${code}:\n${stderr}${stdout}`);
  return stdout;
}

interface BootOptions {
  readonly kernel?: readonly string[];
  /** Options that replace the agent's usual ones. */
  readonly agent?: readonly string[];
  /**
   * Returns the command of another kind of machine than User-Mode Linux. It gets the host's directory, which
   * has its disks, and must run {@link servicesScript} on the taps `hN-98` and `hN-99`.
   */
  readonly machine?: (dir: string, n: number) => readonly string[];
}

/** The end of a host's first process, which connects its two NICs and starts the agent. */
export function servicesScript(n: number, nic: string, agent: string): string {
  return `hostname h${n}
ip -batch - <<END
link set lo up
link set ${nic}0 up
address add 10.98.0.${n}/24 dev ${nic}0
link add br0 type bridge
link set ${nic}1 master br0 up
link set br0 up
address add 10.99.0.${n}/24 dev br0
END
listen=bind=10.98.0.${n},reuseaddr,fork,backlog=64
LVM_SUPPRESS_FD_WARNINGS=1 socat -t 600 TCP-LISTEN:7000,$listen EXEC:/bin/sh,stderr &
socat TCP-LISTEN:7001,$listen UNIX-CONNECT:/run/skein/api.sock 2>/dev/null &
${agent} &
# As process 1, this shell must never exit, and it reaps orphans while it waits.
while :; do sleep 3600; done
`;
}

function initScript(dir: string, n: number, program: string, options: BootOptions): string {
  const { agent = ['--listen', `10.99.0.${n}:1820`, '--rapi-listen', 'none'] } = options;
  return `#!/bin/sh -e
export PATH=${qemuPathPrefix()}${root}/node_modules/.bin:/usr/sbin:/usr/bin HOME=/root SKEIN_WATCHDOG=none SKEIN_ALLOW_EMULATION=yes
cd ${shellWord(dir)}
mount -t proc proc /proc
insmod /usr/lib/uml/modules/$(uname -r)/kernel/fs/overlayfs/overlay.ko
mount -t ext4 /dev/ubda disk
mkdir -p disk/upper disk/work disk/data disk/srv/file-storage
mount -t overlay -o lowerdir=/,upperdir=disk/upper,workdir=disk/work overlay new
mkdir -p new/var/lib/skein new/srv/skein new/usr/lib/modules new/old
mount --bind disk/data new/var/lib/skein
mount --bind disk/srv new/srv/skein
pivot_root new new/old
cd /
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t devtmpfs devtmpfs /dev
mount -t tmpfs tmpfs /run
ln -sfn /proc/self/fd /dev/fd
ln -sfn /usr/lib/uml/modules/$(uname -r) /usr/lib/modules/$(uname -r)
modprobe -a ipv6 bridge tun dm-mod dm-thin-pool dm-snapshot
echo 'activation { udev_sync = 0 udev_rules = 0 monitoring = 0 }' >/etc/lvm/lvmlocal.conf
${servicesScript(n, 'vec', `${shellWord(program)} ${agent.join(' ')}`)}`;
}

function shell(socket: string, script: string): Promise<CliResult> {
  return new Promise((done, fail) => {
    let output = '';
    const connection = connect(socket).setEncoding('utf8').setTimeout(command_timeout_ms);
    connection.write(`sh -ec ${shellWord(script)} </dev/null; echo "${status_marker}$?"; exit\n`);
    connection.on('timeout', () => connection.destroy(new Error(`timeout of ${script}:\n${output}`)));
    connection.on('error', fail);
    connection.on('data', (text: string) => {
      output += text;
      if (new RegExp(`${status_marker}\\d+\n`).test(output)) connection.destroy();
    });
    connection.on('close', () => {
      const [stdout = '', status = '255'] = output.split(status_marker);
      done({ code: Number(status), stdout, stderr: '' });
    });
  });
}

/** Kills a process that was started as the leader of its own group, with all of its children. */
async function killGroup(child: ChildProcess | null): Promise<void> {
  if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  process.kill(-child.pid, 'SIGKILL');
  await once(child, 'exit');
}

/**
 * Signals a host's kernel, which is the only child of `unshare`. Stopping the kernel also stops all of the
 * host's processes.
 */
function signalKernel(parent: ChildProcess | null, signal: NodeJS.Signals): void {
  const pid = fs.readFileSync(`/proc/${parent?.pid}/task/${parent?.pid}/children`, 'utf8');
  process.kill(Number.parseInt(pid, 10), signal);
}

/**
 * Boots hosts named h1, h2 and so on, which are in no cluster yet. They are removed when the test ends.
 * @param program runs in place of the agent, and listens on its socket
 */
export async function withUmlHosts(
  t: CleanUp,
  count: number,
  program = join(root, 'bin/skeind'),
  options: BootOptions = {},
): Promise<readonly UmlHost[]> {
  const scratch = fs.mkdtempSync(join(tmpdir(), 'skein-uml-'));
  const namespace = basename(scratch);
  const children: ChildProcess[] = [];
  const ip = (line: string) => execFileSync('ip', ['-n', namespace, ...line.split(' ')], { timeout: 30_000 });
  const start = (log: string, argv: readonly string[]): ChildProcess => {
    const output = fs.openSync(log, 'a');
    // In a PID namespace, all of a kernel's helper processes die with it, and with this test.
    const confined = [
      '--pdeathsig',
      'KILL',
      'unshare',
      '--pid',
      '--kill-child',
      'ip',
      'netns',
      'exec',
      namespace,
    ];
    const child = spawn('setpriv', [...confined, ...argv], {
      detached: true,
      stdio: ['ignore', output, output],
      env: { ...process.env, TMPDIR: '/dev/shm' },
    });
    fs.closeSync(output);
    children.push(child);
    return child;
  };
  execFileSync('ip', ['netns', 'add', namespace]);
  t.after(async () => {
    await Promise.all(children.map(killGroup));
    execFileSync('ip', ['netns', 'delete', namespace]);
    fs.rmSync(scratch, { recursive: true, force: true });
  });
  ip('link set lo up');
  for (const net of [98, 99]) {
    ip(`link add sw${net} up address 52:54:00:${net}:00:fe type bridge`);
    ip(`address add 10.${net}.0.254/24 dev sw${net}`);
  }

  const hosts = Array.from({ length: count }, (_, index): UmlHost => {
    const n = index + 1;
    const dir = join(scratch, `h${n}`);
    const at = (name: string) => join(dir, name);
    for (const name of ['disk', 'new']) fs.mkdirSync(at(name), { recursive: true });
    fs.writeFileSync(at('init'), initScript(dir, n, program, options), { mode: 0o755 });
    execFileSync('truncate', ['-s', '1G', at('0.img'), at('1.img'), at('2.img')]);
    execFileSync('mkfs.ext4', ['-q', at('0.img'), '4G']);
    for (const net of [98, 99]) {
      ip(`tuntap add h${n}-${net} mode tap`);
      ip(`link set h${n}-${net} master sw${net} up`);
    }
    for (const [name, port] of [
      ['shell.sock', 7000],
      ['api.sock', 7001],
    ] as const)
      start(at('socat.log'), ['socat', `UNIX-LISTEN:${at(name)},fork`, `TCP:10.98.0.${n}:${port}`]);
    let kernel: ChildProcess | null = null;
    const host: UmlHost = {
      name: `h${n}`,
      address: `10.99.0.${n}`,
      namespace,
      disks: ['/dev/ubdb', '/dev/ubdc'],
      socket: at('api.sock'),
      sh: (script) => shell(at('shell.sock'), script),
      attach(command) {
        const connection = connect(at('shell.sock'));
        connection.write(`exec ${command}\n`);
        return connection;
      },
      follow(command, onLine) {
        const connection = host.attach(command).unref();
        createInterface(connection)
          .on('line', onLine)
          .on('error', () => connection.destroy());
      },
      skein: (...args) =>
        new Promise((done) => {
          const argv = ['--socket', host.socket, ...args];
          execFile(installed('skein'), argv, { timeout: command_timeout_ms }, (error, stdout, stderr) =>
            done({ code: error === null ? 0 : Number(error.code ?? 255), stdout, stderr }),
          ).stdin?.end();
        }),
      async powerOn() {
        const uml = () => [
          // The kernel traces its processes, which is much faster when they share a CPU.
          'taskset',
          '--cpu-list',
          String((first_cpu + index) % availableParallelism()),
          'linux.uml',
          'mem=1024M',
          `uml_dir=${fs.mkdtempSync(at('run-'))}`,
          'quiet',
          'con=null',
          'con0=null,fd:1',
          'ssl=null',
          'rootfstype=hostfs',
          'ro',
          `init=${at('init')}`,
          ...(options.kernel ?? []),
          ...[0, 1, 2].map((disk) => `ubd${disk}=${at(`${disk}.img`)}`),
          ...[98, 99].map(
            (net, i) => `vec${i}:transport=tap,ifname=h${n}-${net},mac=52:54:00:${net}:00:0${n}`,
          ),
        ];
        const booting = start(at('console.log'), options.machine?.(dir, n) ?? uml());
        kernel = booting;
        const answers = async () => {
          if (booting.exitCode !== null || booting.signalCode !== null)
            throw new Error(
              `h${n} did not boot:\n${fs.readFileSync(at('console.log'), 'utf8').slice(-4000)}`,
            );
          return (await host.sh('test -S /run/skein/api.sock').catch(() => null))?.code === 0;
        };
        await waitUntil(answers, `the agent of h${n}`, command_timeout_ms, 500);
      },
      consoleLog: () => fs.readFileSync(at('console.log'), 'utf8'),
      powerOff: () => killGroup(kernel),
      setFrozen: (frozen) => signalKernel(kernel, frozen ? 'SIGSTOP' : 'SIGCONT'),
      setLink: (up) => void ip(`link set h${n}-99 ${up ? 'master sw99' : 'nomaster'}`),
    };
    return host;
  });
  await Promise.all(hosts.map((host) => host.powerOn()));
  return hosts;
}
