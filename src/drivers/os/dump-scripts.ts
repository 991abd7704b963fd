/**
 * Runs the `export` and `import` scripts of an OS definition, whose standard output or input is the dump of
 * one disk.
 */

import { PassThrough, Readable } from 'node:stream';
import { type RunOptions, runCommand } from '../process/run-command.ts';
import type { DumpSink } from './types.ts';

type Environment = Readonly<Record<string, string>>;

/** How one script of a definition differs from the others. */
export interface Script {
  /** The script to run. With `verify`, only the parameters are verified, and no other script runs. */
  readonly name: 'create' | 'rename' | 'verify' | 'export' | 'import';
  /** Returns the script's own environment variables, given the variables that all scripts get. */
  env?(common: Environment): Environment;
  /** The arguments that come before the script in its command line. */
  readonly wrapper?: readonly string[];
  run?(argv: readonly string[], options: RunOptions & { readonly signal: AbortSignal }): Promise<unknown>;
}

const size_mark = 'skein-expected-size: ';

/**
 * Returns a wrapper that runs a script in a shell pipeline. Node connects a child process through sockets,
 * which a script cannot open as /dev/stdout. With `cat` in the pipeline the script gets pipes, as under
 * Ganeti.
 */
const piped = (line: string): readonly string[] => [
  '/bin/bash',
  '--norc',
  '-o',
  'pipefail',
  '-c',
  line,
  'bash',
];

function diskVariables(prefix: string, index: number, common: Environment): Environment {
  const path = common[`DISK_${index}_PATH`]!;
  const uri = common[`DISK_${index}_URI`];
  return {
    [`${prefix}_INDEX`]: String(index),
    [`${prefix}_DEVICE`]: path,
    [`${prefix}_DISK_PATH`]: path,
    ...(uri !== undefined && { [`${prefix}_DISK_URI`]: uri }),
  };
}

export function exportScript(index: number, sink: DumpSink): Script {
  return {
    name: 'export',
    env: (common) => ({ ...diskVariables('EXPORT', index, common), EXP_SIZE_FD: '3' }),
    wrapper: piped(`"$@" 3> >(sed -u 's/^/${size_mark}/' >&2) | cat`),
    async run(argv, options) {
      const output = new PassThrough();
      const stop = new AbortController();
      const failures: unknown[] = [];
      const fail = (error: unknown): void => {
        failures.push(error);
        stop.abort();
        output.destroy();
      };
      const running = runCommand(argv, {
        ...options,
        output,
        signal: AbortSignal.any([options.signal, stop.signal]),
        onLine(line, stream) {
          if (!line.startsWith(size_mark)) return options.onLine?.(line, stream);
          const bytes = Number(line.slice(size_mark.length));
          if (bytes > 0) sink.expect(bytes);
        },
      });
      await Promise.all([
        running.catch(fail),
        sink.take(output).catch((error) => fail(new DumpError(error))),
      ]);
      if (failures.length > 0) throw failures[0];
    },
  };
}

export function importScript(index: number, dump: AsyncIterable<Uint8Array>): Script {
  return {
    name: 'import',
    env: (common) => diskVariables('IMPORT', index, common),
    wrapper: piped('cat | "$@"'),
    async run(argv, options) {
      const stop = new AbortController();
      // If reading the dump fails, kill the script. Otherwise it would take the end of its input for the end
      // of the dump.
      const input = Readable.from(dump, { objectMode: false }).on('error', (error) => stop.abort(error));
      try {
        await runCommand(argv, { ...options, input, signal: AbortSignal.any([options.signal, stop.signal]) });
        if (!input.readableEnded) throw new DumpError(new Error('it did not read the whole dump'));
      } catch (error) {
        throw stop.signal.aborted ? new DumpError(stop.signal.reason) : error;
      } finally {
        input.destroy();
      }
    },
  };
}

/**
 * A failure to store or read the dump. It is not the script's fault, so the script's last lines of output do
 * not explain it.
 */
export class DumpError extends Error {
  constructor(cause: unknown) {
    super((cause as Error).message, { cause });
  }
}
