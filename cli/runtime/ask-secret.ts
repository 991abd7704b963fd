/** Reads a password or a code. They are never arguments, which other users of the host can see. */
import { CliError, exit_status } from './exit-status.ts';
import type { Terminal } from './terminal.ts';

/** Reads one line without echo. The prompt is shown only on a terminal. */
export async function askSecret(terminal: Terminal, prompt: string): Promise<string> {
  const { createInterface } = await import('node:readline');
  // On a terminal, readline switches the echo off, and it has no output to write its own echo to.
  const lines = createInterface({ input: terminal.stdin, terminal: terminal.stdin_is_tty, historySize: 0 });
  if (terminal.stdin_is_tty) terminal.err(prompt);
  const line = await new Promise<string | null>((resolve) => {
    lines.once('line', resolve);
    lines.once('close', () => resolve(null));
  });
  lines.close();
  if (terminal.stdin_is_tty) terminal.err('\n');
  if (line !== null) return line.replace(/^\uFEFF/, '');
  throw new CliError(
    'there was no input: nothing was changed',
    'type it at the prompt, or pipe it to standard input',
    exit_status.declined,
  );
}

/** On a terminal the password is asked for twice. Otherwise it is the first line of standard input. */
export async function askNewPassword(terminal: Terminal): Promise<string> {
  const password = await askSecret(terminal, 'New password: ');
  if (terminal.stdin_is_tty && password !== (await askSecret(terminal, 'Repeat the password: ')))
    throw new CliError('the passwords differ: nothing was changed', 'the same command again');
  return password;
}
