/**
 * A command's interface to its process: the standard streams, the terminal's size, the environment and
 * signals. It is passed in, so that a test can run a whole command line inside the test's process.
 */
import type { Readable } from 'node:stream';
import { isatty } from 'node:tty';
import { printable } from '../../src/text/escape.ts';
import { endWithOutput, writeErr, writeOut } from './standard-streams.ts';

export interface Terminal {
  /** Writes to standard output. Strings are escaped, bytes are not: see {@link escaping}. */
  out(text: string | Uint8Array): void;
  /** Writes to standard error: notices, prompts, progress, errors. */
  err(text: string | Uint8Array): void;
  /**
   * Makes the process exit when standard output is closed. A command that prints forever must call this, or
   * it would outlive its reader.
   */
  endWithOutput?(): void;
  readonly stdin: Readable & { setRawMode?: (raw: boolean) => unknown };
  readonly stdin_is_tty: boolean;
  readonly out_is_tty: boolean;
  readonly err_is_tty: boolean;
  /** Columns of standard output; 80 when it is no terminal. */
  readonly columns: number;
  /** Lines of standard output; undefined when it is no terminal. */
  readonly rows?: number | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly cwd: string;
  now_ms(): number;
  /**
   * Calls `handler` on Ctrl-C, and on the signals `also`, instead of ending the process. Returns a function
   * that removes the handler.
   */
  onInterrupt(handler: () => void, ...also: readonly ('SIGTERM' | 'SIGHUP')[]): () => void;
}

/**
 * Wraps a terminal so that strings written to it cannot contain escape sequences. Commands get this wrapper.
 * Bytes pass unchanged, for the guest console and for Skein's own cursor movements.
 */
export function escaping(terminal: Terminal): Terminal {
  const safe = (text: string | Uint8Array) => (typeof text === 'string' ? printable(text) : text);
  // Inherit from the terminal instead of copying it. A copy would call the `stdin` getter, which opens
  // standard input.
  return Object.assign(Object.create(terminal) as Terminal, {
    out: (text: string | Uint8Array) => terminal.out(safe(text)),
    err: (text: string | Uint8Array) => terminal.err(safe(text)),
  });
}

let stdin_opened = false;

/** Lets the process end although standard input was read. */
export function releaseStdin(): void {
  if (stdin_opened) process.stdin.unref?.();
}

/** This process's own terminal. */
export function processTerminal(): Terminal {
  return {
    out: writeOut,
    err: writeErr,
    endWithOutput,
    // Standard input is opened only on first use, because that takes time and most commands read nothing.
    get stdin() {
      stdin_opened = true;
      return process.stdin;
    },
    stdin_is_tty: isatty(0),
    out_is_tty: process.stdout.isTTY === true,
    err_is_tty: process.stderr.isTTY === true,
    get columns() {
      return process.stdout.columns ?? 80;
    },
    get rows() {
      return process.stdout.rows;
    },
    env: process.env,
    cwd: process.cwd(),
    now_ms: () => Date.now(),
    onInterrupt: (handler, ...also) => {
      const signals = ['SIGINT', ...also];
      for (const signal of signals) process.on(signal, handler);
      return () => {
        for (const signal of signals) process.removeListener(signal, handler);
      };
    },
  };
}
