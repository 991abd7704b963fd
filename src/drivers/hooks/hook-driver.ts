/**
 * Runs the operator's hook scripts on this host. As in Ganeti, they are in `DIRECTORY/HOOK-pre.d` and
 * `DIRECTORY/HOOK-post.d`, and run in the order of their names. They get a clean environment, an empty
 * standard input, and `/` as their working directory.
 *
 * A single script is limited to {@link script_timeout_ms}, and all scripts of a directory together to
 * {@link run_timeout_ms}.
 */
import { constants } from 'node:fs';
import { join } from 'node:path';
import { default_path } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { filesFor, isHanging } from '../storage/storage-files.ts';
import type { HookDriver, HookReport } from './types.ts';

export interface HookDriverOptions {
  /** The hooks directory, like Ganeti's `/etc/ganeti/hooks`. */
  readonly dir: string;
  /** The directory that scripts get in the variable GANETI_DATA_DIR. */
  readonly data_dir: string;
  readonly script_timeout_ms?: number;
}

const script_timeout_ms = 60_000;
const run_timeout_ms = 300_000;
/** These limits apply because the reports are stored in the Raft log of every node. */
const max_reports = 100;
const max_problem_chars = 1_000;
const directory_name = /^([a-z][a-z-]{0,60}-(?:pre|post))\.d$/;
const script_name = /^[a-zA-Z0-9_-]+$/;

async function namesIn(path: string): Promise<readonly string[]> {
  try {
    return (await filesFor(path).readdir(path)).sort();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return [];
    throw error;
  }
}

async function isProgram(path: string): Promise<boolean> {
  try {
    await filesFor(path).access(path, constants.X_OK);
    return (await filesFor(path).stat(path)).is_file;
  } catch (error) {
    if (isHanging(error)) throw error;
    // The file is not executable, or is a dangling link. Ganeti skips such files too.
    return false;
  }
}

async function* scriptsIn(directory: string): AsyncGenerator<string> {
  for (const name of await namesIn(directory))
    if (script_name.test(name) && (await isProgram(join(directory, name)))) yield name;
}

const hasScripts = async (directory: string): Promise<boolean> => !(await scriptsIn(directory).next()).done;

/** If there are too many reports, failures come first, because a single one stops the operation. */
function limited(reports: readonly HookReport[]): readonly HookReport[] {
  if (reports.length <= max_reports) return reports;
  const failed = reports.filter(({ problem }) => problem !== '');
  return [...failed, ...reports.filter(({ problem }) => problem === '')].slice(0, max_reports);
}

export function createHookDriver(options: HookDriverOptions): HookDriver {
  const each_ms = options.script_timeout_ms ?? script_timeout_ms;
  return {
    async list() {
      const found: string[] = [];
      for (const name of await namesIn(options.dir)) {
        const hook = directory_name.exec(name)?.[1];
        if (hook !== undefined && (await hasScripts(join(options.dir, name)))) found.push(hook);
      }
      return found;
    },

    async run(hook, phase, given, signal) {
      const directory = join(options.dir, phase === null ? hook : `${hook}-${phase}.d`);
      const env: Record<string, string> = { PATH: default_path, LC_ALL: 'C' };
      const general = phase && { HOOKS_VERSION: '2', HOOKS_PHASE: phase, DATA_DIR: options.data_dir };
      for (const [name, value] of Object.entries({ ...given, ...general })) env[`GANETI_${name}`] = value;
      const until_ms = performance.now() + run_timeout_ms;
      const reports: HookReport[] = [];
      for await (const script of scriptsIn(directory)) {
        const timeout_ms = Math.min(each_ms, until_ms - performance.now());
        let problem =
          timeout_ms > 0
            ? ''
            : `not run: the earlier hooks used up the time limit of ${run_timeout_ms / 1000} s`;
        try {
          const run = { timeout_ms, env, signal, max_output_bytes: 16 << 10 };
          if (problem === '') await runCommand([join(directory, script)], run);
        } catch (error) {
          if (signal.aborted) throw error;
          problem = (error as Error).message.slice(0, max_problem_chars);
        }
        reports.push({ script, problem });
      }
      return limited(reports);
    },
  };
}
