/**
 * The `skein` command. Exit statuses are in exit-status.ts.
 */

import { printable } from '../src/text/escape.ts';
import { runCommandLine } from './command-line.ts';
import { processTerminal, releaseStdin } from './runtime/terminal.ts';

// A reader that has seen enough (`| head`) ends the command quietly, like other programs.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') process.exit(0);
  throw error;
});

runCommandLine(process.argv.slice(2), processTerminal()).then(
  (status) => {
    process.exitCode = status;
    // Standard input, once read, would keep the process alive.
    releaseStdin();
  },
  (error: unknown) => {
    process.stderr.write(
      `skein: internal error: ${printable(String(error instanceof Error ? error.stack : error))}\nTry: report this as a bug\n`,
    );
    process.exitCode = 70;
  },
);
