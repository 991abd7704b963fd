/**
 * A network namespace that outlives the agent, because it is mounted on a file. It has its own nftables rules
 * and its own connection table, so neither affects the host, and `nft flush ruleset` on the host does not
 * affect them.
 */

import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { mkdir, rm, statfs, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { requireProgram } from '../process/program-path.ts';
import { type RunOptions, runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import { run } from './host-commands.ts';

const timeout_ms = 10_000;
const nsfs_magic = 0x6e736673;
/**
 * A shell script that writes kernel settings, given as pairs of a path and a value. It is needed because a
 * minimal Debian has no `sysctl`.
 */
const write_settings =
  'while [ $# -gt 0 ]; do if [ -e "/proc/sys/$1" ]; then echo "$2" > "/proc/sys/$1" || exit; fi; shift 2; done';

/** Runs programs in the agent's own network namespace. */
export class NetworkCommands {
  /** The argument list that runs a program in this namespace. */
  async argv(program: string, ...args: readonly string[]): Promise<readonly string[]> {
    return [await requireProgram(program), ...args];
  }

  async run(argv: readonly [string, ...string[]], options: Partial<RunOptions> = {}): Promise<string> {
    return (await runCommand(await this.argv(...argv), { timeout_ms, ...options })).stdout;
  }

  /**
   * Runs several commands in one process, and stops at the first error. The lines must not contain users'
   * text.
   */
  async batch(program: 'ip' | 'bridge' | 'tc', lines: readonly string[]): Promise<void> {
    if (lines.length > 0) await this.run([program, '-batch', '-'], { input: `${lines.join('\n')}\n` });
  }

  /** Loads all of the script or none of it. */
  async nft(script: string): Promise<void> {
    await this.runWithFile(['nft', '-f'], script);
  }

  /**
   * Writes the text to a temporary file, and runs the command with that file's path as its last argument.
   * Standard input is not used, because the program would act on truncated input if the agent died.
   */
  async runWithFile(argv: readonly [string, ...string[]], text: string): Promise<void> {
    const path = join(this.scratchDir(), `skein-input-${randomUUID()}`);
    try {
      await writeFile(path, text, { flag: 'wx', mode: 0o600 });
      const { code, stderr } = await runCommand(await this.argv(...argv, path), {
        timeout_ms,
        allow_failure: true,
      });
      if (code === 0) return;
      // Replace the file's random name, so that a repeated failure has the same text and is reported only
      // once.
      const reason = stderr.replaceAll(path, 'input').split('\n', 2).join(': ').slice(0, 300);
      throw new DriverError('failed', `${argv[0]} failed with status ${code}${reason && `: ${reason}`}`);
    } finally {
      await rm(path, { force: true });
    }
  }

  protected scratchDir(): string {
    return '/run';
  }

  /** The keys are paths below /proc/sys. Settings that this kernel lacks are skipped. */
  async sysctl(settings: Readonly<Record<string, number | string>>): Promise<void> {
    await this.run(['sh', '-c', write_settings, 'sh', ...Object.entries(settings).flat().map(String)]);
  }

  async interfaces(): Promise<readonly string[]> {
    const links = JSON.parse(await this.run(['ip', '-j', '-brief', 'link', 'show'])) as { ifname: string }[];
    return links.map(({ ifname }) => ifname);
  }
}

export const host_network = new NetworkCommands();

export class NetworkNamespace extends NetworkCommands {
  /** `ip` accepts this path wherever it takes `netns NAME`. */
  readonly path: string;

  constructor(path: string) {
    super();
    this.path = path;
  }

  override async argv(program: string, ...args: readonly string[]): Promise<readonly string[]> {
    return super.argv('nsenter', `--net=${this.path}`, '--', await requireProgram(program), ...args);
  }

  protected override scratchDir(): string {
    return dirname(this.path);
  }

  /**
   * Returns whether the namespace is mounted. The file alone proves nothing, because it may be left from
   * before a reboot.
   */
  async exists(): Promise<boolean> {
    try {
      return (await statfs(this.path)).type === nsfs_magic;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
      throw error;
    }
  }

  /** Does nothing if it exists. */
  async create(): Promise<void> {
    if (await this.exists()) return;
    await mkdir(dirname(this.path), { recursive: true });
    await writeFile(this.path, '');
    await run('unshare', `--net=${this.path}`, 'true');
  }

  /**
   * Removes the namespace. The kernel deletes its devices only a little later, so the caller must first
   * delete any device whose name or index is needed again at once.
   */
  async remove(): Promise<void> {
    if (await this.exists()) await run('umount', '--lazy', this.path);
    await rm(this.path, { force: true });
  }
}

/** The names in a directory that has one subdirectory for each namespace. */
export const namespacesIn = (dir: string): readonly string[] => (existsSync(dir) ? readdirSync(dir) : []);
