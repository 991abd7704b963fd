/**
 * Manages one host of a lab (a test cluster on one machine) as a set of processes. They are started as on a
 * real host: bin/skeind runs the keeper, a supervisor process that starts the agent and the guests. They are
 * found, frozen and killed from outside. Only processes that belong to the host are ever signalled.
 */
import { spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs';
import { setPriority } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { waiverIfNeeded } from '../../src/drivers/process/confinement.ts';
import type { AgentStatus } from '../../src/node/base/api/api-data.ts';
import { connectApi } from '../../src/node/services/api/api-client.ts';
import { backoffDelay } from '../../src/runtime/backoff.ts';
import { CliError } from '../runtime/exit-status.ts';
import {
  cgroupDirs,
  fileDir,
  healthProgram,
  hostVariable,
  mesh_port,
  type NodeLayout,
  namespaceFile,
  poolsDir,
  poweroffProgram,
  rebootProgram,
} from './layout.ts';
import { isAlive, type ProcessId, processesOfEach, signalProcess, statOf } from './proc.ts';
import { ensureMachineId, machineIdFile } from './record.ts';

/** This is long enough for a host that boots while this machine is overloaded tenfold. */
const start_timeout_ms = 120_000;
const kill_timeout_ms = 15_000;
const highest_priority = -20;
const low_priority = 12;

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Returns the root directory of the Skein package, whether this code runs from source or from a bundle. */
export function packageRoot(): string {
  let dir = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(dir, 'bin', 'skeind'))) {
    const parent = dirname(dir);
    if (parent === dir)
      throw new CliError('bin/skeind was not found beside this program', 'npm ci in a checkout of skein');
    dir = parent;
  }
  return dir;
}

/**
 * Returns the path of a program that the lab's hosts run. Tests set SKEIN_TEST_INSTALLATION to an installed
 * copy, so that a host cannot use the sources of a checkout.
 */
export function labProgram(name: 'skein' | 'skeind'): string {
  return join(process.env['SKEIN_TEST_INSTALLATION'] ?? packageRoot(), 'bin', name);
}

/** Returns the path of the log file of the host's keeper and agent. */
export function logFile(node: NodeLayout): string {
  return join(node.log_dir, 'skeind.log');
}

/**
 * A shell script that bind-mounts $1 over $2 and $3 over $4, and then runs its remaining arguments. It runs
 * in a private mount namespace, so only that command and its children see the mount.
 */
const with_mount = 'mount --bind -- "$1" "$2" && mount --bind -- "$3" "$4" && shift 4 && exec "$@"';

/**
 * Wraps a command so that it sees the host's own disk directory in place of the file storage directory, whose
 * path is the same on all hosts.
 */
function withOwnDisks(node: NodeLayout, argv: readonly string[]): readonly string[] {
  if (!node.disk_dir) return argv;
  const own = ['unshare', '--mount', '--propagation', 'private', '--', '/bin/sh', '-c', with_mount, 'sh'];
  const lab_dir = dirname(node.dir);
  return [...own, node.disk_dir, fileDir(lab_dir), poolsDir(node.dir), poolsDir(lab_dir), ...argv];
}

/**
 * Wraps a command so that it runs in the host's network namespace. Without a namespace, the command is
 * unchanged.
 */
export function hostArgv(node: Pick<NodeLayout, 'namespace'>, argv: readonly string[]): readonly string[] {
  if (node.namespace === null) return argv;
  // Use nsenter, because `ip netns exec` mounts another /sys, which lacks the control groups.
  return ['nsenter', `--net=${namespaceFile(node.namespace)}`, '--', ...argv];
}

/**
 * Returns the environment for a host's processes. It is based on this process's environment, without the
 * variables that are specific to this process.
 */
export function hostEnvironment(node: NodeLayout): NodeJS.ProcessEnv {
  const {
    SKEIN_SOCKET: _socket,
    NODE_TEST_CONTEXT: _test,
    NODE_OPTIONS: _options,
    NODE_COMPILE_CACHE: _cache,
    ...env
  } = process.env;
  return {
    ...env,
    ...waiverIfNeeded(),
    SKEIN_BOOT_ID_FILE: node.boot_id_file,
    SKEIN_MACHINE_ID_FILE: machineIdFile(node),
    SKEIN_REBOOT_PROGRAM: rebootProgram(node),
    SKEIN_POWEROFF_PROGRAM: poweroffProgram(node),
    SKEIN_HEALTH_PROGRAM: healthProgram(node),
    // A lab must never use the real watchdog of this machine.
    SKEIN_WATCHDOG: 'none',
    // The monitoring service listens only on the host's own address, which only the lab can reach.
    SKEIN_MOND_LISTEN: node.address,
    // Allow guests to run under emulation, because a lab also runs on machines without KVM.
    SKEIN_ALLOW_EMULATION: env['SKEIN_ALLOW_EMULATION'] ?? 'yes',
  };
}

function logTail(node: NodeLayout): string {
  const path = logFile(node);
  return existsSync(path) ? readFileSync(path, 'utf8').trimEnd().split('\n').slice(-5).join('\n') : '';
}

/**
 * Creates the run directory. It may be in /tmp, so an existing directory that belongs to another user is
 * refused.
 */
function makeRunDir(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o700 });
  const stats = lstatSync(path);
  if (!stats.isDirectory() || stats.uid !== process.getuid?.()) {
    throw new CliError(`${path} is not a directory owned by this user`, 'a shorter --dir for the lab');
  }
}

/**
 * Starts the host's keeper, which starts the agent. Resolves with the keeper's process once it is running.
 * @param daemon the command to run: bin/skeind, or a stand-in in tests
 */
export async function startHost(node: NodeLayout, daemon: readonly string[]): Promise<ProcessId> {
  ensureMachineId(node);
  const own_dirs = [node.data_dir, node.log_dir, ...(node.disk_dir ? [node.disk_dir] : [])];
  for (const dir of own_dirs) mkdirSync(dir, { recursive: true, mode: 0o700 });
  for (const dir of [node.dir, dirname(node.dir)])
    for (const name of ['fast', 'bulk']) mkdirSync(join(poolsDir(dir), name), { recursive: true });
  makeRunDir(node.run_dir);
  const agent = [
    ...daemon,
    '--data',
    node.data_dir,
    '--run',
    node.run_dir,
    '--log',
    node.log_dir,
    // By default the agent listens on all addresses. Without a namespace, that would expose it to this
    // machine's networks.
    ...(node.namespace === null || node.own_address_only
      ? ['--listen', `/ip4/${node.address}/tcp/${mesh_port}`]
      : []),
    '--name',
    node.name,
  ];
  const argv = hostArgv(node, withOwnDisks(node, agent));
  const [program = '', ...args] = argv;
  const log = openSync(logFile(node), 'a', 0o600);
  try {
    const child = spawn(program, args, {
      cwd: node.dir,
      env: hostEnvironment(node),
      detached: true,
      stdio: ['ignore', log, log],
    });
    await new Promise<void>((resolve, reject) => {
      child.once('spawn', resolve);
      child.once('error', (error) =>
        reject(new CliError(`${node.name}: ${program}: ${error.message}`, 'apt-get install util-linux')),
      );
    });
    child.unref();
    const stat = child.pid === undefined ? null : statOf(child.pid);
    if (!stat)
      throw new CliError(`${node.name}: skeind exited immediately\n${logTail(node)}`, `${logFile(node)}`);
    return { pid: stat.pid, start_ticks: stat.start_ticks };
  } finally {
    closeSync(log);
  }
}

/**
 * Waits until the host's agent answers on its socket.
 * @param favored whether the agent gets a high CPU priority from its start, because all other hosts may be
 * connecting to it
 */
export async function waitForAgent(
  node: NodeLayout,
  keeper: ProcessId,
  favored = false,
): Promise<AgentStatus> {
  const deadline = Date.now() + start_timeout_ms;
  let last = 'no socket yet';
  while (Date.now() < deadline) {
    if (!isAlive(keeper))
      throw new CliError(`${node.name}: skeind exited\n${logTail(node)}`, `skein lab logs ${node.name}`);
    if (favored) childrenOf(keeper).forEach(favorAgent);
    if (existsSync(node.socket)) {
      try {
        return await agentStatus(node, 2_000);
      } catch (error) {
        last = (error as Error).message;
      }
    }
    await sleep(30);
  }
  throw new CliError(
    `${node.name}: the agent did not start within ${start_timeout_ms / 1000} s (${last})\n${logTail(node)}`,
    `skein lab logs ${node.name}`,
  );
}

function childrenOf({ pid }: ProcessId): readonly number[] {
  try {
    return (readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').match(/\d+/g) ?? []).map(Number);
  } catch {
    // The process has ended, or the kernel does not list children.
    return [];
  }
}

/**
 * Gives an agent the highest CPU priority, if this user is permitted to. It also sets the priority of the
 * session's autogroup, because that is what counts where Linux schedules sessions as groups.
 */
export function favorAgent(pid: number): void {
  try {
    // Each thread has its own priority, and the main thread waits for those of the garbage collector.
    for (const thread of readdirSync(`/proc/${pid}/task`)) setPriority(Number(thread), highest_priority);
    writeFileSync(`/proc/${pid}/autogroup`, String(highest_priority));
  } catch {
    // The lab also works without the higher priority, as long as the processors are not saturated.
  }
}

/**
 * Lowers the CPU priority of the process's session, so that kernel threads and the hosts that vote in Raft
 * run first. The sessions of hundreds of other hosts would otherwise starve them.
 */
export function deferSession(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(low_priority));
  } catch {
    // This kernel does not schedule sessions as groups.
  }
}

export async function agentStatus(
  node: Pick<NodeLayout, 'socket'>,
  timeout_ms: number,
): Promise<AgentStatus> {
  const client = await connectApi(node.socket, timeout_ms);
  try {
    return await client.call('status', {}, { timeout_ms });
  } finally {
    client.close();
  }
}

/** Returns all running processes of the host. */
export function hostProcesses(node: NodeLayout): readonly ProcessId[] {
  return processesOfHosts([node])[0]!;
}

/** The processes of each host, in the order of the hosts. */
export function processesOfHosts(nodes: readonly NodeLayout[]): readonly (readonly ProcessId[])[] {
  return processesOfEach(
    nodes.map((node) => ({
      namespace_file: node.namespace === null ? null : namespaceFile(node.namespace),
      environment: hostVariable(node),
    })),
  );
}

/** Thaws the host's control groups. A process in a frozen cgroup v1 does not exit even on SIGKILL. */
function thawGroups(node: NodeLayout): void {
  for (const base of cgroupDirs(node)) {
    if (!existsSync(base)) continue;
    for (const name of readdirSync(base)) {
      for (const [file, text] of [
        ['freezer.state', 'THAWED'],
        ['cgroup.freeze', '0'],
      ] as const) {
        const path = join(base, name, file);
        if (existsSync(path)) writeFileSync(path, text);
      }
    }
  }
}

/** Sends SIGKILL to all processes of the host, repeatedly, until none is left. */
export function killHost(node: NodeLayout): Promise<void> {
  return killHosts([node]);
}

/** {@link killHost} for several hosts at the same moment. */
export async function killHosts(nodes: readonly NodeLayout[]): Promise<void> {
  let deadline: number | undefined;
  for (let step = 0; ; step += 1) {
    const each = processesOfHosts(nodes);
    const left = each.flat();
    if (left.length === 0) return;
    const running = nodes.filter((_, at) => each[at]!.length > 0);
    for (const id of left) signalProcess(id, 'SIGKILL');
    running.forEach(thawGroups);
    // Start the timeout only after the first signals. On an overloaded machine, finding the processes may
    // take longer than they need to exit.
    deadline ??= Date.now() + kill_timeout_ms;
    if (Date.now() > deadline) {
      const pids = left.map(({ pid }) => pid).join(', ');
      throw new CliError(
        `${running.map(({ name }) => name).join(', ')}: processes ${pids} did not exit within ${kill_timeout_ms / 1000} s`,
        `ps -o pid,stat,cmd -p ${pids}`,
      );
    }
    await sleep(backoffDelay(5, 200, step));
  }
}

/**
 * Sends SIGSTOP to all processes of the host, and repeats that until no new process has appeared. Returns the
 * number of stopped processes.
 */
export function stopHost(node: NodeLayout): number {
  const stopped = new Set<number>();
  for (let round = 0; round < 20; round++) {
    const fresh = hostProcesses(node).filter(({ pid }) => !stopped.has(pid));
    if (fresh.length === 0) return stopped.size;
    for (const id of fresh) {
      signalProcess(id, 'SIGSTOP');
      stopped.add(id.pid);
    }
  }
  throw new CliError(
    `${node.name}: could not stop all processes, because new ones keep starting`,
    `skein lab power ${node.name} off`,
  );
}

export function continueHost(node: NodeLayout): number {
  const all = hostProcesses(node);
  for (const id of all) signalProcess(id, 'SIGCONT');
  return all.length;
}

/**
 * Removes the control groups that the keeper created. Call it when nothing runs in them. It retries, because
 * they stay busy while the kernel cleans up exited processes.
 */
export async function removeGroups(node: NodeLayout): Promise<void> {
  for (const base of cgroupDirs(node)) {
    if (!existsSync(base)) continue;
    for (const entry of readdirSync(base, { withFileTypes: true })) {
      if (entry.isDirectory()) await removeGroup(join(base, entry.name));
    }
    await removeGroup(base);
  }
}

async function removeGroup(path: string): Promise<void> {
  const deadline = Date.now() + kill_timeout_ms;
  for (let step = 0; ; step += 1) {
    try {
      rmdirSync(path);
      return;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ENOENT') return;
      if (code !== 'EBUSY' || Date.now() > deadline) throw error;
    }
    await sleep(backoffDelay(5, 200, step));
  }
}
