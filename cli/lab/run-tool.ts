/**
 * Runs a system program with an argument list and a timeout. If it fails, the error includes its standard
 * error.
 */

import { spawn } from 'node:child_process';
import { seconds } from '../../src/text/quantities.ts';
import { CliError } from '../runtime/exit-status.ts';

/** The Debian package of each program that `skein lab` uses, for the hint when a program is missing. */
const packages: Readonly<Record<string, string>> = {
  ip: 'iproute2',
  nft: 'nftables',
  nsenter: 'util-linux',
  umount: 'mount',
  losetup: 'mount',
};

export interface ToolOptions {
  readonly input?: string;
  readonly timeout_ms?: number;
}

export class ToolError extends CliError {
  readonly stderr: string;
  constructor(message: string, next: string, stderr: string) {
    super(message, next);
    this.name = 'ToolError';
    this.stderr = stderr;
  }
}

/** Resolves with the program's standard output. Throws {@link ToolError} unless it exits with status 0. */
export function runTool(argv: readonly [string, ...string[]], options: ToolOptions = {}): Promise<string> {
  const { input = '', timeout_ms = 15_000 } = options;
  const [program, ...args] = argv;
  const line = argv.join(' ');
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'pipe'] });
    const out: Buffer[] = [];
    const err: Buffer[] = [];
    const timer = setTimeout(() => child.kill('SIGKILL'), timeout_ms);
    child.stdout.on('data', (chunk: Buffer) => out.push(chunk));
    child.stderr.on('data', (chunk: Buffer) => err.push(chunk));
    child.stdin.on('error', (error: NodeJS.ErrnoException) => {
      // Ignore EPIPE. If the program exits without reading its input, its exit status reports the failure.
      if (error.code !== 'EPIPE') err.push(Buffer.from(error.message));
    });
    child.on('error', (error: NodeJS.ErrnoException) => {
      clearTimeout(timer);
      const missing = error.code === 'ENOENT';
      const name = packages[program] ?? program;
      const message = missing ? `the program "${program}" is missing` : `${line}: ${error.message}`;
      reject(new ToolError(message, missing ? `apt-get install ${name}` : 'the same command as root', ''));
    });
    child.on('close', (code, signal) => {
      clearTimeout(timer);
      if (code === 0) {
        resolve(Buffer.concat(out).toString('utf8'));
        return;
      }
      const stderr = Buffer.concat(err).toString('utf8').trim();
      const why =
        signal === null ? `status ${code}` : `killed by ${signal} (timeout: ${seconds(timeout_ms)})`;
      reject(
        new ToolError(
          `${line}: ${why}${stderr === '' ? '' : `: ${stderr}`}`,
          'skein lab down, then skein lab up',
          stderr,
        ),
      );
    });
    child.stdin.end(input);
  });
}
