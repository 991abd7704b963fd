/**
 * A minimal Debian with systemd as its first process, in a container without a network. The machine itself
 * need not run systemd. The root is built once and cached; a container's changes go to an overlay.
 */
import { execFile, execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

const run = promisify(execFile);

export interface Container {
  /** Runs a program inside and returns its output. Rejects with that output if it fails. */
  run(argv: readonly string[], timeout_ms?: number): Promise<string>;
  /** The same for a shell command. */
  sh(command: string): Promise<string>;
  /** Its init process, as this machine sees it. */
  pid(): number;
  /** Its root directory, as this machine sees it while the container runs. */
  root(): string;
  /**
   * Translates a path so that it reaches the file systems of the option `mounts`, which this machine does not
   * see otherwise.
   */
  mounted(path: string): string;
  /** False once it has powered off, or has asked for a reboot. */
  isRunning(): boolean;
  /** Kills all of its processes at once. */
  stop(): Promise<void>;
}

export interface ContainerOptions {
  readonly name?: string;
  /** A directory that keeps the container's changes for its next boot, in its folder `system`. */
  readonly disk?: string;
  /** Shell commands that set up the container's new network namespace before it boots. */
  readonly network?: string;
  /** Shell commands that mount file systems in `disk` before it boots. The mounts end with the container. */
  readonly mounts?: string;
  /** What appears at /srv inside, as a path in `disk`. */
  readonly srv?: string;
}

/** Why this machine cannot run containers, or false. */
export function containerSkipReason(): string | false {
  if (process.getuid?.() !== 0) return 'needs root';
  if (!existsSync('/usr/bin/systemd-nspawn')) return 'needs the Debian package systemd-container';
  if (!existsSync('/usr/bin/mmdebstrap')) return 'needs the Debian package mmdebstrap';
  return false;
}

function debianMirror(): string {
  const args = ['indextargets', '--format', '$(REPO_URI)', 'Label: Debian'];
  const [mirror] = execFileSync('apt-get', args, { encoding: 'utf8', timeout: 60_000 }).split('\n');
  if (!mirror) throw new Error('apt knows no Debian mirror: run apt-get update');
  return mirror;
}

/** A root with apt, systemd, `packages` and what these depend on, but nothing that they only recommend. */
export async function debianRoot(suite: string, packages: readonly string[]): Promise<string> {
  const cache = process.env['SKEIN_TEST_CACHE'] ?? join(tmpdir(), 'skein-test-cache');
  const include = ['systemd', 'systemd-sysv', ...packages].join(',');
  const root = join(
    cache,
    `systemd-${suite}-${createHash('sha256').update(include).digest('hex').slice(0, 8)}`,
  );
  if (existsSync(root)) return root;
  mkdirSync(cache, { recursive: true });
  const partial = mkdtempSync(`${root}.`);
  const options = ['--variant=apt', `--include=${include}`, '--dpkgopt=force-unsafe-io'];
  try {
    // Use a mount namespace, so that mmdebstrap's mounts disappear however it exits.
    await run(
      'unshare',
      ['--mount', 'mmdebstrap', ...options, suite, join(partial, 'root'), debianMirror()],
      {
        timeout: 900_000,
        maxBuffer: 64 << 20,
      },
    );
    renameSync(join(partial, 'root'), root);
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
  return root;
}

export async function until<T>(
  what: string,
  look: () => Promise<T | false>,
  timeout_ms = 90_000,
  poll_ms = 300,
): Promise<T> {
  const deadline = Date.now() + timeout_ms;
  for (let last = ''; ; await sleep(poll_ms)) {
    try {
      const found = await look();
      if (found !== false) return found;
    } catch (error) {
      last = `: ${(error as Error).message}`;
    }
    if (Date.now() > deadline) throw new Error(`waited ${timeout_ms} ms for ${what}${last}`);
  }
}

function removeCgroup(dir: string): void {
  if (!existsSync(dir)) return;
  for (const entry of readdirSync(dir, { withFileTypes: true }))
    if (entry.isDirectory()) removeCgroup(join(dir, entry.name));
  rmdirSync(dir);
}

/** The shell script that boots a container. Its last arguments are the cgroups to join. */
const boot = `work=$1 root=$2 share=$3 name=$4 network=$5 mounts=$6 srv=$7; shift 7
ip link set lo up
eval "$network"
for group; do echo $$ >"$group/cgroup.procs"; done
mount -t tmpfs tmpfs /run
mkdir -p "$work/system" "$work/root"
(cd "$work"; eval "$mounts")
mkdir -p "$work/system/upper/etc" "$work/system/work"
echo "$name" >"$work/system/upper/etc/hostname"
mount -t overlay overlay -o "lowerdir=$root,upperdir=$work/system/upper,workdir=$work/system/work" "$work/root"
exec systemd-nspawn --quiet --directory "$work/root" --machine "$name" --register=no --keep-unit \\
  --network-namespace-path /proc/self/ns/net --capability CAP_NET_ADMIN \\
  --link-journal=no --resolv-conf=off --console=passive --bind-ro "$share:/share" \${srv:+--bind "$work/$srv:/srv"} --boot`;

/** Boots `root`. The directory `share` is /share inside. */
export async function bootContainer(
  root: string,
  share: string,
  options: ContainerOptions = {},
): Promise<Container> {
  const { name = 'host1', disk, network = '', mounts = '', srv = '' } = options;
  const work = disk ?? mkdtempSync(join(tmpdir(), 'skein-container-'));
  // The version 2 tree comes first. A machine with both versions has a second tree for systemd.
  const trees = existsSync('/sys/fs/cgroup/unified') ? ['unified', 'systemd'] : [''];
  const groups = trees
    .map((tree) => join('/sys/fs/cgroup', tree))
    .filter((tree) => existsSync(tree))
    .map((tree) => join(tree, basename(work)));
  for (const group of groups) mkdirSync(group);
  const args = [work, root, share, name, network, mounts, srv, ...groups];
  const nspawn = spawn('unshare', ['--mount', '--net', 'sh', '-ec', boot, 'sh', ...args], {
    stdio: ['ignore', 'ignore', 'inherit'],
    // As on a real host, systemd sees only cgroup version 2.
    env: { ...process.env, SYSTEMD_NSPAWN_UNIFIED_HIERARCHY: '1' },
  });
  const ended = once(nspawn, 'exit');

  function initPid(): string {
    const init = readFileSync(`/proc/${nspawn.pid}/task/${nspawn.pid}/children`, 'utf8').trim();
    // Never enter this machine's own namespaces by mistake. Before the boot, the child is `mount` or a helper
    // of nspawn.
    if (init === '' || readFileSync(`/proc/${init}/comm`, 'utf8') !== 'systemd\n')
      throw new Error('systemd has not started');
    return init;
  }

  async function runInside(argv: readonly string[], timeout_ms = 240_000): Promise<string> {
    const init = initPid();
    const enter = [
      '--target',
      init,
      '--mount',
      '--uts',
      '--ipc',
      '--net',
      '--pid',
      '--cgroup',
      '--root',
      '--wd',
    ];
    const env = { PATH: '/usr/sbin:/usr/bin', HOME: '/root', DEBIAN_FRONTEND: 'noninteractive' };
    const { stdout } = await run('nsenter', [...enter, ...argv], {
      env,
      timeout: timeout_ms,
    }).catch((error: Error & { stdout: string }) => {
      throw new Error(`${error.message}${error.stdout}`);
    });
    return stdout.trim();
  }

  const sh = (command: string): Promise<string> => runInside(['bash', '-ec', command]);

  async function stop(): Promise<void> {
    if (existsSync(groups[0]!)) writeFileSync(join(groups[0]!, 'cgroup.kill'), '1');
    await ended;
    await until('the cgroups to be empty', async () => groups.forEach(removeCgroup));
    if (disk === undefined) rmSync(work, { recursive: true, force: true });
  }

  try {
    await until('systemd to boot', () => sh('systemctl is-active multi-user.target'), 60_000);
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    run: runInside,
    sh,
    stop,
    mounted: (path) => `/proc/${nspawn.pid}/root${path}`,
    pid: () => Number(initPid()),
    root: () => `/proc/${initPid()}/root`,
    isRunning: () => nspawn.exitCode === null && nspawn.signalCode === null,
  };
}
