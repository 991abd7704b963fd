/** Runs the child process that transfers one backup file, and kills it when it stalls. */

import { fileURLToPath } from 'node:url';
import { caVariables } from '../outbound/site-settings.ts';
import { containedArgv } from '../process/contained-argv.ts';
import { default_path } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import type { TransferJob, TransferLine } from './transfer/main.ts';
import type { TransferTask } from './types.ts';

/**
 * The transfer program. It is TypeScript when Skein runs from source, and a bundle in a build
 * (scripts/build.mjs).
 */
const entry = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? './transfer/main.ts' : './backup-transfer.mjs', import.meta.url),
);
/**
 * The maximum duration of a transfer, which is about the longest timer that Node supports. At 20 Mbit/s it is
 * enough for 4.7 TiB.
 */
const lifetime_ms = 24 * 86_400_000;

export async function runTransfer(job: TransferJob, task: TransferTask): Promise<unknown> {
  const stall = new AbortController();
  const argv = await containedArgv([process.execPath, '--max-semi-space-size=2', entry]);
  const timer = setTimeout(() => stall.abort(), task.timeout_s * 1000);
  let last: TransferLine | undefined;
  const failure = await runCommand(argv, {
    timeout_ms: lifetime_ms,
    // The process needs the CA settings to check the certificate of an https proxy.
    env: { PATH: process.env.PATH ?? default_path, LC_ALL: 'C', ...caVariables() },
    // The job may contain credentials, so it is passed on standard input and not as an argument.
    input: JSON.stringify(job),
    signal: AbortSignal.any([task.signal, stall.signal]),
    max_output_bytes: 4_096,
    onLine(line, stream) {
      if (stream !== 'stdout') return;
      timer.refresh();
      last = JSON.parse(line) as TransferLine;
      if ('progress' in last) task.progress(...last.progress);
    },
  }).then(
    () => null,
    (error: Error) => error.message.replace(`"${argv.join(' ')}"`, 'the transfer process'),
  );
  clearTimeout(timer);
  if (last && 'result' in last) return last.result;
  if (last && 'error' in last) throw new DriverError('failed', last.error, '', last.info);
  if (task.signal.aborted) throw new DriverError('failed', 'the transfer was canceled');
  if (stall.signal.aborted)
    throw new DriverError('timeout', `the transfer made no progress for ${task.timeout_s} s`);
  throw new DriverError('failed', failure ?? 'the transfer process ended without a result');
}
