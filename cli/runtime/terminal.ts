/**
 * Everything a command has of its surroundings: streams, their width, the environment, signals. Handed in, so
 * that a test runs the whole command line in its own process.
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
  /** A command that prints without end must call this, or it would outlive its reader. */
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
  /** Calls `handler` at Ctrl-C, and at the signal `also`, instead of ending; returns what takes it back. */
  onInterrupt(handler: () => void, also?: 'SIGTERM'): () => void;
}

/**
 * The terminal that commands get: no string written to it can hold an escape sequence. Bytes pass unchanged,
 * for the guest console and for Skein's own cursor movements.
 */
export function escaping(terminal: Terminal): Terminal {
  const safe = (text: string | Uint8Array) => (typeof text === 'string' ? printable(text) : text);
  // Not a copy, which would open the standard input.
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
    // Opened when asked for: most commands read nothing, and it takes time.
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
    onInterrupt: (handler, also) => {
      const signals = also === undefined ? ['SIGINT'] : ['SIGINT', also];
      for (const signal of signals) process.on(signal, handler);
      return () => {
        for (const signal of signals) process.removeListener(signal, handler);
      };
    },
  };
}
