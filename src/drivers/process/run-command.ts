/**
 * Runs an external program to its end. It always takes an argument list, never a shell string, and always has
 * a timeout. On a timeout or an abort, the whole process group is killed. An error includes the end of the
 * program's output. It never waits for a grandchild process that has merely kept the pipes open.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { Readable, type Writable } from 'node:stream';
import { DriverError } from '../types.ts';
import { withoutOomProtection } from './oom-score.ts';
import { default_path, missingProgram } from './program-path.ts';

interface Running {
  readonly pid: number;
  readonly stderr: string;
}

export interface RunOptions {
  readonly timeout_ms: number;
  /**
   * Called when the timeout expires. If its result has grown by at least 1 since the last call, the program
   * gets the same time again.
   */
  readonly progress?: ((running: Running) => Promise<number>) | undefined;
  /** The complete environment; by default only PATH and LC_ALL=C. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  readonly cwd?: string | undefined;
  /** Written to standard input, which is empty otherwise. */
  readonly input?: string | Uint8Array | Readable | undefined;
  /**
   * Receives standard output, which is then neither kept nor split into lines. Data may still be written to
   * it after `runCommand` has resolved.
   */
  readonly output?: Writable | undefined;
  /**
   * Called with the PID before the program starts. The process does nothing until the promise resolves. If it
   * rejects, the process is killed and the error is passed on.
   */
  readonly admit?: ((pid: number) => Promise<void>) | undefined;
  /**
   * Sees each line of stdout and stderr as it comes. If it throws, the program is killed and the error passed
   * on.
   */
  readonly onLine?: ((line: string, stream: 'stdout' | 'stderr') => void) | undefined;
  readonly signal?: AbortSignal | undefined;
  /** How many bytes are kept of the end of each output stream. The default is 1 MiB. */
  readonly max_output_bytes?: number | undefined;
  /** If true, a nonzero exit status is returned as a result instead of being an error. */
  readonly allow_failure?: boolean | undefined;
}

export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

const default_max_output_bytes = 1 << 20;
const max_line_bytes = 64 << 10;
/** How long we wait for pipes to close once the program itself has ended, and for SIGKILL to work. */
const close_grace_ms = 100;
const kill_grace_ms = 5_000;
const tail_lines = 12;
/** The arguments of a shell that waits for a line on its standard input, and then executes the program. */
const waiter = ['-c', 'read -r _ && exec "$@"', 'sh'];

/** The last lines of some output, for an error message. */
export function outputTail(text: string, lines = tail_lines): string {
  return text.trimEnd().split('\n').slice(-lines).join('\n').slice(-4_000);
}

/** Sends SIGKILL to a process group. A group that is already gone is not an error. */
export function killGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

class Collector {
  text = '';
  #line = '';
  readonly #max: number;
  readonly #onLine: (line: string) => void;

  constructor(max: number, onLine: (line: string) => void) {
    this.#max = max;
    this.#onLine = onLine;
  }

  add(chunk: string): void {
    this.text += chunk;
    if (this.text.length > 2 * this.#max) this.text = this.text.slice(-this.#max);
    this.#line += chunk;
    const parts = this.#line.split('\n');
    this.#line = parts.pop() ?? '';
    for (const part of parts) this.#onLine(part);
    if (this.#line.length > max_line_bytes) this.end();
  }

  end(): void {
    if (this.#line !== '') this.#onLine(this.#line);
    this.#line = '';
    this.text = this.text.slice(-this.#max);
  }
}

/** Calls `expire` when the program has timed out. Returns a function that cancels the timer. */
function watchTime(
  { timeout_ms, progress }: RunOptions,
  running: () => Running,
  expire: (what: string) => void,
): () => void {
  let before = 0;
  let is_over = false;
  let timer = setTimeout(check, timeout_ms);
  async function check(): Promise<void> {
    const done = progress ? await progress(running()).catch(() => 0) : 0;
    if (is_over) return;
    if (done < before + 1)
      return expire(
        `${before > 0 ? 'made no progress for' : 'did not finish within'} ${timeout_ms / 1000} s`,
      );
    before = done;
    timer = setTimeout(check, timeout_ms);
  }
  return () => {
    is_over = true;
    clearTimeout(timer);
  };
}

function spawnError(argv: readonly string[], cwd: string, error: NodeJS.ErrnoException): DriverError {
  const program = argv[0] ?? '';
  if (error.code === 'ENOENT') {
    // spawn reports a missing directory with the same code as a missing program.
    if (!existsSync(cwd))
      return new DriverError('not-found', `cannot run "${program}": its directory "${cwd}" does not exist`);
    return missingProgram(program);
  }
  return new DriverError(
    'failed',
    `cannot run "${program}": ${error.message}`,
    'check that it is executable',
  );
}

/**
 * Runs `argv` and resolves with its exit status and output.
 *
 * Rejects with a DriverError: `missing-program`; `timeout`; `failed` for a status other than 0 (unless
 * `allow_failure`), a death by signal, or an abort by `signal`.
 */
export async function runCommand(argv: readonly string[], options: RunOptions): Promise<CommandResult> {
  const [program, ...args] = argv;
  if (program === undefined || program === '')
    throw new DriverError('invalid', 'empty command: expected a program');
  if (!(options.timeout_ms > 0))
    throw new DriverError('invalid', `timeout_ms ${options.timeout_ms}: expected more than 0`);
  const aborted = (): DriverError => new DriverError('failed', `"${argv.join(' ')}" was canceled`);
  if (options.signal?.aborted) throw aborted();

  const cwd = options.cwd ?? '/';
  const env = options.env ?? { PATH: process.env.PATH ?? default_path, LC_ALL: 'C' };
  const { admit, input } = options;
  const child =
    admit === undefined
      ? await startChild(program, args, argv, cwd, env, input !== undefined)
      : await startChild('/bin/sh', [...waiter, ...argv], argv, cwd, env, true);
  const pid = child.pid as number;

  return await new Promise<CommandResult>((resolve, reject) => {
    let verdict: Error | null = null;
    let settled = false;
    let exit: { code: number | null; signal: NodeJS.Signals | null } | null = null;
    let grace: NodeJS.Timeout | undefined;

    const kill = (why: Error): void => {
      if (verdict !== null || exit !== null) return;
      verdict = why;
      killGroup(pid);
      // A process in uninterruptible sleep does not die even of SIGKILL, so wait for it only for a limited
      // time.
      grace = setTimeout(finish, kill_grace_ms);
    };
    const guarded = (line: string, stream: 'stdout' | 'stderr'): void => {
      try {
        options.onLine?.(line, stream);
      } catch (error) {
        kill(error instanceof Error ? error : new Error(String(error)));
      }
    };
    const max = options.max_output_bytes ?? default_max_output_bytes;
    const stdout = new Collector(max, (line) => guarded(line, 'stdout'));
    const stderr = new Collector(max, (line) => guarded(line, 'stderr'));
    if (options.output) child.stdout?.pipe(options.output);
    else child.stdout?.setEncoding('utf8').on('data', (chunk: string) => stdout.add(chunk));
    child.stderr?.setEncoding('utf8').on('data', (chunk: string) => stderr.add(chunk));

    const stopTimer = watchTime(
      options,
      () => ({ pid, stderr: stderr.text }),
      (what) => kill(new DriverError('timeout', `"${argv.join(' ')}" ${what} and was killed`)),
    );
    const onAbort = (): void => kill(aborted());
    options.signal?.addEventListener('abort', onAbort, { once: true });
    // It may have been aborted while the process was being started.
    if (options.signal?.aborted) onAbort();

    function finish(): void {
      if (settled) return;
      settled = true;
      stopTimer();
      clearTimeout(grace);
      options.signal?.removeEventListener('abort', onAbort);
      if (!options.output || verdict !== null || exit?.code !== 0) child.stdout?.destroy();
      else options.output.once('close', () => child.stdout?.destroy());
      child.stderr?.destroy();
      stdout.end();
      stderr.end();
      const output_tail = outputTail(stderr.text || stdout.text);
      if (verdict instanceof DriverError) {
        const alive = exit === null ? ' (the process still exists; it may be blocked on disk I/O)' : '';
        reject(
          new DriverError(
            verdict.code,
            `${verdict.message}${alive}${output_tail === '' ? '' : `: ${output_tail}`}`,
            verdict.hint,
          ),
        );
      } else if (verdict !== null) {
        reject(verdict);
      } else if (exit?.code === 0 || (options.allow_failure === true && typeof exit?.code === 'number')) {
        resolve({ code: exit.code as number, stdout: stdout.text, stderr: stderr.text });
      } else {
        const how = exit?.signal ? `was killed by ${exit.signal}` : `failed with status ${exit?.code}`;
        reject(
          new DriverError(
            'failed',
            `"${argv.join(' ')}" ${how}${output_tail === '' ? '' : `: ${output_tail}`}`,
          ),
        );
      }
    }

    child.on('exit', (code, signal) => {
      exit = { code, signal };
      stopTimer();
      clearTimeout(grace);
      grace = setTimeout(finish, close_grace_ms);
    });
    child.on('close', finish);

    // A program that ends without reading its input is judged by its exit status, not by the broken pipe.
    child.stdin?.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPIPE' && error.code !== 'ECONNRESET') kill(error);
    });
    const feed = () => (input instanceof Readable ? input.pipe(child.stdin!) : child.stdin?.end(input));
    if (admit === undefined) feed();
    else
      admit(pid).then(() => {
        if (verdict !== null || exit !== null) return;
        child.stdin?.write('\n');
        feed();
      }, kill);
  });
}

function startChild(
  program: string,
  args: readonly string[],
  argv: readonly string[],
  cwd: string,
  env: Readonly<Record<string, string>>,
  input: boolean,
): Promise<ChildProcess> {
  return new Promise((resolve, reject) => {
    // `detached` gives the child its own session and process group, so that everything that it starts can be
    // killed together.
    const child = withoutOomProtection(() =>
      spawn(program, args, {
        cwd,
        env,
        detached: true,
        stdio: [input ? 'pipe' : 'ignore', 'pipe', 'pipe'],
      }),
    );
    child.once('error', (error) => reject(spawnError(argv, cwd, error)));
    child.once('spawn', () => resolve(child));
  });
}
