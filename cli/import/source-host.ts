/**
 * Runs programs on the machine that has the guests. It uses only what both GNU coreutils and the BusyBox of
 * ESXi have, so that nothing must be installed there.
 */

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { outputTail } from '../../src/drivers/process/run-command.ts';
import { decodeText, TextError } from '../../src/text/decode.ts';
import { type Argv, ImportError, type SourceFile, type SourceHost } from './types.ts';

type Environment = Readonly<Record<string, string | undefined>>;

const default_idle_ms = 120_000;
/** The user may have to type a password or touch a key. */
const login_timeout_ms = 300_000;
const max_output_bytes = 16 << 20;
const max_text_bytes = 4 << 20;
const ssh_failure = 255;

/**
 * The only command that the source's shell ever sees. It reads its arguments as lines of its input, so no
 * text from a descriptor is parsed by a shell. Proxmox's tools fail with 255, as ssh does, so all failures
 * become 1.
 */
const runner =
  'while IFS= read -r a; do set -- "$@" "$a"; done; LC_ALL=C.UTF-8 LANGUAGE= PATH="$PATH:/usr/sbin:/sbin" "$@" || exit 1';

const describe_file = [
  '[ -e "$1" ] || exit 0',
  'if [ -b "$1" ]; then echo device; number=$(printf %d:%d $(stat -L -c "0x%t 0x%T" "$1"))',
  'blockdev --getsize64 "$1" && echo $(cat "/sys/dev/block/$number/stat")',
  'elif [ -f "$1" ]; then echo file; stat -L -c %s "$1" && stat -L -c "%i %y %z" "$1"',
  'else echo other; fi && readlink -f "$1"',
].join('; ');

/** A program on the source has failed, whereas the connection works. */
class ProgramError extends ImportError {}

class Host implements SourceHost {
  readonly destination: string | null;
  readonly #command: Argv;
  readonly #env: Environment;
  readonly #signal: () => AbortSignal | undefined;

  constructor(
    destination: string | null,
    command: Argv,
    env: Environment,
    signal: () => AbortSignal | undefined,
  ) {
    this.destination = destination;
    this.#command = command;
    this.#env = env;
    this.#signal = signal;
  }

  async *stream(argv: Argv, idle_timeout_ms = default_idle_ms): AsyncGenerator<Buffer, void> {
    const bad = argv.find((each) => /\p{Cc}/u.test(each));
    if (bad !== undefined) throw new ImportError(`the name ${JSON.stringify(bad)} has a control character`);
    const signal = this.#signal();
    signal?.throwIfAborted();
    const where = `on ${this.destination ?? 'this machine'}`;
    const child = spawn(this.#command[0]!, this.#command.slice(1), { env: this.#env, detached: true });
    const ended = Promise.withResolvers<number | null>();
    ended.promise.catch(() => undefined);
    const fail = (error: Error): void => {
      ended.reject(error);
      child.stdout.destroy(error);
    };
    let stderr = '';
    child.on('error', fail).on('close', ended.resolve);
    child.stderr.on('data', (text: Buffer) => {
      stderr = (stderr + text).slice(-4_096);
    });
    child.stdin.on('error', () => undefined).end(argv.map((each) => `${each}\n`).join(''));
    const timer = setTimeout(
      () => fail(new ImportError(`${argv[0]} ${where} made no progress for ${idle_timeout_ms / 1000} s`)),
      idle_timeout_ms,
    );
    const abort = (): void => fail(signal?.reason);
    signal?.addEventListener('abort', abort);
    try {
      for await (const chunk of child.stdout) {
        timer.refresh();
        yield chunk;
      }
      const code = await ended.promise;
      const said = outputTail(stderr, 3);
      if (code === ssh_failure || code === null)
        throw new ImportError(`the connection to ${this.destination} broke${said && `: ${said}`}`);
      if (code !== 0) throw new ProgramError(`${argv[0]} failed ${where}${said && `: ${said}`}`);
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', abort);
      child.kill();
      // A program that hangs on its storage must not keep this process alive.
      child.stderr.destroy();
      child.unref();
    }
  }

  async #output(argv: Argv, idle_timeout_ms?: number): Promise<Buffer> {
    const chunks: Buffer[] = [];
    let size = 0;
    for await (const chunk of this.stream(argv, idle_timeout_ms)) {
      size += chunk.length;
      if (size > max_output_bytes)
        throw new ProgramError(`${argv[0]} printed more than ${max_output_bytes >> 20} MiB`);
      chunks.push(chunk);
    }
    return Buffer.concat(chunks);
  }

  async run(argv: Argv, idle_timeout_ms?: number): Promise<string> {
    return (await this.#output(argv, idle_timeout_ms)).toString();
  }

  attempt(argv: Argv): Promise<string | null> {
    return this.run(argv).catch((error: unknown) =>
      error instanceof ProgramError ? null : Promise.reject(error),
    );
  }

  async file(path: string): Promise<SourceFile | null> {
    if (!path.startsWith('/')) throw new ImportError(`${JSON.stringify(path)} is not an absolute path`);
    const answer = await this.run(['sh', '-c', describe_file, 'sh', path]);
    if (answer === '') return null;
    const [, kind, size, stamp = '', real] = /^(file|device)\n(\d+)\n(.*)\n(\/.*)\n$/.exec(answer) ?? [];
    if (real === undefined) throw new ImportError(`${path} is neither a regular file nor a block device`);
    const found = { path: real, size_bytes: Number(size) };
    if (kind === 'file') return { ...found, stamp };
    const { 6: written, 13: discarded } = stamp.split(' ');
    return { ...found, stamp: null, writes: `${written} ${discarded}` };
  }

  async head({ path }: SourceFile, length: number): Promise<Buffer> {
    const blocks = Math.ceil(length / 4_096);
    return (await this.#output(['dd', `if=${path}`, 'bs=4096', `count=${blocks}`])).subarray(0, length);
  }

  async text(path: string): Promise<string> {
    const file = await this.file(path);
    if (file === null) throw new ImportError(`${path} does not exist, or cannot be read`);
    const bytes = await this.head(file, max_text_bytes + 1);
    if (bytes.length > max_text_bytes)
      throw new ImportError(`${path} is larger than ${max_text_bytes >> 20} MiB, so it is no configuration`);
    try {
      return decodeText(bytes);
    } catch (error) {
      throw error instanceof TextError ? new ImportError(`${path} cannot be read: ${error.message}`) : error;
    }
  }
}

/** @param signal Returns the signal that interrupts the next program. */
export function localHost(
  env: Environment = process.env,
  signal: () => AbortSignal | undefined = () => undefined,
): SourceHost {
  return new Host(null, ['/bin/sh', '-c', runner], env, signal);
}

/**
 * Logs in with the caller's own `ssh`. All programs share this connection, so that it asks for a password
 * only once. The connection ends with this process, which holds its input open.
 */
export async function sshHost(
  destination: string,
  env: Environment,
  signal: () => AbortSignal | undefined,
): Promise<SourceHost & Disposable> {
  const dir = mkdtempSync(join(tmpdir(), 'skein-ssh-'));
  const settings = ['RemoteCommand=none', 'ClearAllForwardings=yes', 'ControlPersist=no'];
  const shared = ['-T', '-a', '-x', '-S', join(dir, 's'), ...settings.flatMap((each) => ['-o', each])];
  // The login needs the terminal, but must outlive Ctrl-C and a hangup to start the guest again.
  const login = ['ssh', ...shared, '-M', '--', destination, 'echo ready; cat'];
  const master = spawn('/bin/sh', ['-c', 'trap "" INT HUP; exec "$@"', 'sh', ...login], { env });
  const close = (): void => {
    master.stdin.destroy();
    master.kill();
    rmSync(dir, { recursive: true, force: true });
  };
  const ready = Promise.withResolvers<string>();
  const refuse = (why: string): void =>
    ready.reject(new ImportError(`ssh cannot log in to ${destination}: ${why}`, `ssh ${destination} true`));
  let stderr = '';
  master.stderr.on('data', (text: Buffer) => {
    stderr = (stderr + text).slice(-4_096);
  });
  master.stdout.once('data', (text: Buffer) => ready.resolve(text.toString()));
  master.on('error', ({ message }) => refuse(message)).on('close', () => refuse(outputTail(stderr, 3)));
  const timer = setTimeout(() => refuse(`no answer within ${login_timeout_ms / 1000} s`), login_timeout_ms);
  const interrupt = signal();
  interrupt?.addEventListener('abort', () => ready.reject(interrupt.reason));
  try {
    // Anything that the login prints would end up in the copied disks.
    if ((await ready.promise) !== 'ready\n')
      throw new ImportError(
        `the login to ${destination} prints text of its own`,
        `change its shell's startup files, so that "ssh ${destination} true" prints nothing`,
      );
  } catch (error) {
    close();
    throw error;
  } finally {
    clearTimeout(timer);
  }
  const own = ['-o', 'ControlMaster=no', '-o', 'BatchMode=yes', '--', destination, `sh -c '${runner}'`];
  return Object.assign(new Host(destination, ['ssh', ...shared, ...own], env, signal), {
    [Symbol.dispose]: close,
  });
}
