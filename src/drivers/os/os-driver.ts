/**
 * Runs the scripts of OS definitions. Each script gets a clean environment and the definition's directory as
 * its working directory. Its output is logged, and it can be ended by a timeout or a cancellation. No process
 * that a script starts outlives the script or the agent, because such a process could write to a disk that
 * another host owns by then.
 */
import { createWriteStream, type WriteStream } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { finished } from 'node:stream/promises';
import { unlessAborted } from '../../runtime/unless-aborted.ts';
import { tapName } from '../network/tap.ts';
import { siteVariables } from '../outbound/site-settings.ts';
import { containedArgv } from '../process/contained-argv.ts';
import { movedGib } from '../process/progress.ts';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import { DumpError, exportScript, importScript, type Script } from './dump-scripts.ts';
import { installAnswers, work_paths } from './install-package.ts';
import { createMetadataService } from './metadata-service.ts';
import { commonApiVersion, listOsDefinitions, takesParameter } from './os-definition.ts';
import { createEnvironment, splitOsName, verifyEnvironment } from './os-environment.ts';
import { withScriptDisks } from './script-disks.ts';
import type { HelperRun, Installation, OsDefinition, OsDriver, OsRun } from './types.ts';

export interface OsDriverOptions {
  /** The directories of definitions. If several have a definition of the same name, the first is used. */
  readonly paths: readonly string[];
  /** The directory for the logs of runs that do not name a log file. */
  readonly log_dir: string;
  /** How long the log's storage may take to answer. The default is one minute. */
  readonly log_timeout_ms?: number;
}

const max_log_bytes = 16 << 20;
const tail_lines = 10;
/**
 * Shorter secret values are not redacted. That would garble the log, and the gaps would reveal the values.
 */
const min_hidden_chars = 4;
const verify_timeout_ms = 60_000;

/**
 * Checks the OS name, the variant and the parameters of a run. Throws `not-found` or `invalid`, with a
 * message that lists the valid choices.
 */
function checkRun(
  run: OsRun,
  definition: OsDefinition | undefined,
  known: readonly OsDefinition[],
): asserts definition is OsDefinition {
  const { name, variant } = splitOsName(run.os);
  const names = known.filter((one) => one.valid).map((one) => one.name);
  if (definition === undefined)
    throw new DriverError(
      'not-found',
      `OS "${name}": no such definition`,
      `known: ${names.join(', ') || 'none'}`,
    );
  if (!definition.valid)
    throw new DriverError('invalid', `OS "${name}" in ${definition.path} is not valid: ${definition.reason}`);
  const { variants, parameters } = definition;
  const choices = variants.map((one) => `${name}+${one}`).join(', ');
  // Even a forced variant is limited to safe characters, because it becomes part of file names.
  const forced = run.force_variant === true && /^[\w.-]*$/.test(variant);
  if (!forced && variants.length === 0 && variant !== '')
    throw new DriverError('invalid', `OS "${run.os}": ${name} has no variants`, `use ${name}`);
  if (!forced && variants.length > 0 && !variants.includes(variant)) {
    const what = variant === '' ? 'a variant is required' : `no variant "${variant}"`;
    throw new DriverError('invalid', `OS "${run.os}": ${what}, expected one of ${choices}`, `use ${choices}`);
  }
  const expected = parameters.map((one) => one.name);
  for (const key of Object.keys(run.osparams)) {
    if (takesParameter(definition, key)) continue;
    throw new DriverError(
      'invalid',
      `OS parameter ${key}: unknown to ${name}, expected ${expected.length === 0 ? 'none' : `one of ${expected.join(', ')}`}`,
    );
  }
}

/**
 * Returns a function that redacts secret values in a line of output, such as a script prints under `set -x`.
 * Values are split at line breaks and quotes, and each part is redacted separately. The longest parts go
 * first, because one may contain another.
 */
function redactor(values: readonly string[]): (line: string) => string {
  const parts = values
    .flatMap((value) => value.split(/[\r\n']/))
    .filter((part) => part.length >= min_hidden_chars)
    .sort((a, b) => b.length - a.length);
  return (line) => parts.reduce((text, part) => text.replaceAll(part, '<redacted>'), line);
}

/** A file's name may have 255 bytes, and the name of an instance alone may take 253 of them. */
const withShortName = (path: string): string =>
  join(dirname(path), basename(path).replace(/^(.{251}).+\.log$/, '$1.log'));

class Log {
  readonly #stream: WriteStream;
  readonly tail: string[] = [];
  #written_bytes = 0;

  constructor(path: string) {
    this.#stream = createWriteStream(path, { flags: 'a', mode: 0o600 });
    // `end` reports the error, which would otherwise end the agent.
    this.#stream.on('error', () => undefined);
  }

  add(line: string): void {
    this.tail.push(line);
    if (this.tail.length > tail_lines) this.tail.shift();
    if (this.#written_bytes > max_log_bytes) return;
    this.#written_bytes += Buffer.byteLength(line) + 1;
    this.#stream.write(this.#written_bytes > max_log_bytes ? '(log cut off here)\n' : `${line}\n`);
  }

  /** Rejects when the log could not be written. */
  end(): Promise<void> {
    return finished(this.#stream.end());
  }
}

export function createOsDriver(options: OsDriverOptions): OsDriver {
  const { log_timeout_ms = 60_000 } = options;

  /** A log directory that hangs must not hold the job and its locks. */
  async function awaitLog(work: Promise<unknown>): Promise<void> {
    const timeout = AbortSignal.timeout(log_timeout_ms);
    await unlessAborted(work, timeout).catch((error: Error) => {
      const why = timeout.aborted ? `it took more than ${log_timeout_ms / 1000} s` : error.message;
      throw new DriverError('failed', `cannot write the log: ${why}`);
    });
  }

  async function runScript(
    script: Script,
    run: OsRun,
    definition: OsDefinition,
    log: Log,
    onLine: (line: string) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const version = commonApiVersion(definition);
    const redact = redactor(run.hidden ?? []);
    const logLine = (output: string): void => {
      const line = redact(output);
      log.add(line);
      onLine(line);
    };
    // `env -C` changes the directory in the child process. With its option `cwd`, spawn() would block the
    // event loop if the directory is on a share that hangs.
    const command = async (wrapper: readonly string[], name: string, ...args: readonly string[]) => [
      '/usr/bin/env',
      '-C',
      definition.path,
      ...(await containedArgv([...wrapper, join(definition.path, name), ...args])),
    ];
    // Skip `verify` for an export. An export does not have the secret parameters, which `verify` may require.
    if (version >= 20 && script.name !== 'export') {
      const argv = await command([], 'verify', 'parameters');
      await runCommand(argv, {
        timeout_ms: Math.min(verify_timeout_ms, run.timeout_ms),
        env: { ...siteVariables(), ...verifyEnvironment(run, version) },
        onLine: logLine,
        signal,
      });
    }
    if (script.name === 'verify') return;
    const options = { signal, read_only: script.name === 'export', onProblem: logLine };
    await withScriptDisks(run, definition, options, async ({ paths, block_devices, prefix }) => {
      const common = createEnvironment(run, version, block_devices, paths);
      await (script.run ?? runCommand)([...prefix, ...(await command(script.wrapper ?? [], script.name))], {
        timeout_ms: run.timeout_ms,
        progress: movedGib,
        admit: run.admit,
        env: { ...siteVariables(), ...common, ...script.env?.(common) },
        onLine: logLine,
        signal,
      });
    });
  }

  async function runWithLog(
    script: Script,
    run: OsRun,
    onLine: (line: string) => void,
    signal: AbortSignal,
  ): Promise<OsDefinition> {
    const known = await listOsDefinitions(options.paths);
    const { name } = splitOsName(run.os);
    const definition = known.find((one) => one.name === name);
    checkRun(run, definition, known);
    if (definition.untrusted && script.name === 'create')
      throw new DriverError(
        'unsupported',
        `OS "${name}" is untrusted (it has create_untrusted), so it can only be installed by a helper VM`,
      );
    const log_file = withShortName(
      run.log_file || join(options.log_dir, `${script.name}-${name}-${run.guest.name}.log`),
    );
    await awaitLog(mkdir(dirname(log_file), { recursive: true, mode: 0o700 }));
    const log = new Log(log_file);
    try {
      await runScript(script, run, definition, log, onLine, signal);
      return definition;
    } catch (error) {
      const code = error instanceof DriverError ? error.code : 'failed';
      const output =
        log.tail.length === 0 || error instanceof DumpError ? (error as Error).message : log.tail.join('\n');
      const how =
        code === 'timeout'
          ? `did not finish within ${run.timeout_ms / 1000} s and was killed`
          : signal.aborted
            ? 'was canceled'
            : 'failed';
      throw new DriverError(
        code,
        `OS ${run.os} on ${run.guest.name} ${how}: ${output}`,
        `the full log is in ${log_file}`,
      );
    } finally {
      await awaitLog(log.end());
    }
  }

  const serve = createMetadataService();

  async function offer(run: HelperRun, signal: AbortSignal): Promise<Installation> {
    const ip = run.guest.nics.find(({ uuid }) => uuid === run.nic)?.ip;
    if (!ip) throw new DriverError('invalid', `NIC ${run.nic} of ${run.guest.name} needs an IP address`);
    const definition = await runWithLog({ name: 'verify' }, run, () => undefined, signal);
    const answers = await installAnswers(run, definition, signal);
    const { sent, close } = serve({ ip, tap: tapName(run.nic), answers });
    return { isFetched: () => work_paths.some((path) => sent().has(path)), close };
  }

  return {
    list: () => listOsDefinitions(options.paths),
    offer,
    async create(run, onLine, signal) {
      await runWithLog({ name: 'create' }, run, onLine, signal);
    },
    async rename(run, old_name, onLine, signal) {
      await runWithLog({ name: 'rename', env: () => ({ OLD_INSTANCE_NAME: old_name }) }, run, onLine, signal);
    },
    async exportDisk(run, index, sink, signal) {
      await runWithLog(exportScript(index, sink), run, () => undefined, signal);
    },
    async importDisk(run, index, dump, signal) {
      await runWithLog(importScript(index, dump), run, () => undefined, signal);
    },
  };
}
