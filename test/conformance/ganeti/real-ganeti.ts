/**
 * Starts a real Ganeti with one node and the fake hypervisor, in a container on this machine. It has its own
 * mounts, processes, network and host names, and it writes only to memory. It ends when the process that
 * started it ends, for any reason. It leaves nothing behind, and does not change this machine's packages.
 */
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/**
 * Ganeti is not available on this machine, and the message says why. Any other failure is an ordinary error.
 */
export class NoGanetiError extends Error {}

export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RealGaneti {
  /**
   * The PID of the container's first process, as seen from this machine. Its network namespace is the
   * cluster's.
   */
  readonly pid: number;
  /**
   * The Unix socket at which Ganeti's remote API speaks TLS. The users are `writer` and `reader`, with the
   * password `pw`.
   */
  readonly rapi_socket: string;
  /** Runs a program in the container until it exits. Rejects after a timeout. */
  run(argv: readonly string[], timeout_ms?: number): Promise<CommandResult>;
  /** Returns the container's processes, with their PIDs on this machine and their command lines. */
  processes(): readonly { readonly pid: number; readonly command: string }[];
  close(): Promise<void>;
}

const start_timeout_ms = 300_000;
const boot = fileURLToPath(new URL('boot.sh', import.meta.url));

function childrenOf(pid: number): readonly number[] {
  const text = readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1');
  return text.split(' ').filter(Boolean).map(Number);
}

/** Runs a program without standard input until it exits. */
export function runToEnd(
  argv: readonly string[],
  timeout_ms: number,
  options: { readonly env?: NodeJS.ProcessEnv; readonly cwd?: string } = {},
): Promise<CommandResult> {
  const [program = '', ...args] = argv;
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
    const timer = setTimeout(() => child.kill('SIGKILL'), timeout_ms);
    const out: Buffer[] = [];
    const err: Buffer[] = [];
    child.stdout.on('data', (bytes: Buffer) => out.push(bytes));
    child.stderr.on('data', (bytes: Buffer) => err.push(bytes));
    child.on('error', reject);
    child.on('close', (code, signal) => {
      clearTimeout(timer);
      const [stdout, stderr] = [out, err].map((chunks) => Buffer.concat(chunks).toString('utf8'));
      if (code === null) reject(new Error(`${argv.join(' ')}: ended by ${signal}\n${stdout}${stderr}`));
      else resolve({ code, stdout: stdout!, stderr: stderr! });
    });
  });
}

/**
 * Resolves when Ganeti accepts commands. That takes half a minute on an idle machine, mostly for apt.
 * @throws NoGanetiError if this process is not root, or if the packages are not available
 */
export async function startGaneti(): Promise<RealGaneti> {
  if (process.getuid?.() !== 0) throw new NoGanetiError('needs root, for a host of its own');
  // If this process is killed, unshare is killed too. It then kills the container's process 1, which ends all
  // others.
  const unshare = ['unshare', '--mount', '--pid', '--fork', '--kill-child=KILL', 'bash', boot];
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', '--', ...unshare], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const exited = new Promise<void>((resolve) => child.once('close', () => resolve()));
  let said = '';
  let errors = '';
  child.stderr.on('data', (bytes: Buffer) => {
    errors = `${errors}${bytes}`.slice(-4_000);
  });
  const kill = async (): Promise<void> => {
    // Kill the container's process 1, whose exit the kernel delays until all other processes of the namespace
    // have ended.
    for (const pid of child.exitCode === null ? childrenOf(child.pid!) : []) process.kill(pid, 'SIGKILL');
    await exited;
  };
  const timer = setTimeout(() => void kill(), start_timeout_ms);
  const ready = await new Promise<boolean>((resolve, reject) => {
    child.once('error', reject);
    child.stdout.on('data', (bytes: Buffer) => {
      said = `${said}${bytes}`.slice(-10_000);
      if (/^ready$/m.test(said)) resolve(true);
    });
    void exited.then(() => resolve(false));
  });
  clearTimeout(timer);
  if (!ready) {
    const message = `a real Ganeti did not start: ${said.slice(-1_000)}\n${errors}`;
    throw /^founding$/m.test(said) ? new Error(message) : new NoGanetiError(message);
  }
  const [init] = childrenOf(child.pid!);
  const enter = ['nsenter', '-t', String(init), '-m', '-u', '-i', '-n', '-p', '-r', '-w', '--'];
  // With a fixed hash seed, Python's sets keep their order from run to run.
  const env = {
    PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
    HOME: '/root',
    LANG: 'C.UTF-8',
    TERM: 'dumb',
    PYTHONHASHSEED: '0',
  };
  return {
    pid: init!,
    rapi_socket: `/proc/${init}/root/run/rapi.sock`,
    run: (argv, timeout_ms = 120_000) => runToEnd([...enter, ...argv], timeout_ms, { env }),
    processes: () =>
      descendants(init!).map((pid) => ({
        pid,
        command: readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ').trim(),
      })),
    close: kill,
  };
}

function descendants(pid: number): readonly number[] {
  return childrenOf(pid).flatMap((child) => [child, ...descendants(child)]);
}
