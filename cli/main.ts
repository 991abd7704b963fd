/**
 * The `skein` command. Exit statuses are in exit-status.ts.
 */

import { printable } from '../src/text/escape.ts';
import { runCommandLine } from './command-line.ts';
import { writeErr } from './runtime/standard-streams.ts';
import { processTerminal, releaseStdin } from './runtime/terminal.ts';

runCommandLine(process.argv.slice(2), processTerminal()).then(
  (status) => {
    process.exitCode = status;
    // Release standard input, which would keep the process alive once it has been read.
    releaseStdin();
  },
  (error: unknown) => {
    writeErr(
      `skein: internal error: ${printable(String(error instanceof Error ? error.stack : error))}\nTry: report this as a bug\n`,
    );
    process.exitCode = 70;
  },
);
