/**
 * Runs Ceph's commands with a time limit, and explains their failures. They read /etc/ceph/ceph.conf, as QEMU
 * does.
 */

import { printedPercent } from '../../process/progress.ts';
import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import { type CephPool, poolSpec } from './image-name.ts';

export interface CephOptions {
  readonly timeout_ms?: number;
  /** A failure whose message matches this pattern is not an error. The output is then ''. */
  readonly tolerate?: RegExp;
}

/** Runs a command as the pool's user, and resolves to its output. */
export type RunCeph = (
  program: 'ceph' | 'rados' | 'rbd',
  where: CephPool,
  args: readonly string[],
  options?: CephOptions,
) => Promise<string>;

export const no_such_object = /\(2\) No such file or directory/;

/** Without this timeout, a command would look for a Ceph monitor for five minutes. */
const connect_timeout_s = 10;
const default_timeout_ms = 30_000;
const progress_text = /\r[\w ]+: \d+% complete\.\.\.(failed\.)?/g;
const setup_hint = 'check /etc/ceph/ceph.conf and the keyring on this node, and run: ceph status';

export const runCeph: RunCeph = async (program, where, args, options = {}) => {
  const { timeout_ms = default_timeout_ms, tolerate } = options;
  const user = where.user === '' ? [] : ['--id', where.user];
  const argv = [program, ...user, `--client_mount_timeout=${connect_timeout_s}`, ...args];
  const running = runCommand(argv, {
    timeout_ms,
    progress: printedPercent,
    allow_failure: true,
    max_output_bytes: 16 << 20,
  });
  const { code, stdout, stderr } = await running.catch((error: DriverError) => {
    if (error.code === 'missing-program')
      throw new DriverError(error.code, `the program ${program} is not installed`, 'install ceph-common');
    if (error.code !== 'timeout') throw error;
    const text = `Ceph did not answer "${program} ${args.join(' ')}" within ${timeout_ms / 1000} s`;
    throw new DriverError('timeout', text, 'the pool may be full, or OSDs may be down; run: ceph status');
  });
  if (code === 0) return stdout;
  // Lines that begin with a date are the library's log.
  const lines = stderr
    .replace(progress_text, '')
    .split('\n')
    .filter((line) => line !== '' && !/^\d{4}-\d\d-\d\dT/.test(line));
  const text = lines.join(' ').slice(-2_000);
  // Check for connection errors first, because a missing configuration file has the same error number as a
  // missing image.
  if (
    /connect(ing)? to (the )?cluster|Error initializing cluster client|failed to fetch mon config/.test(text)
  )
    throw new DriverError('failed', `cannot connect to Ceph: ${text}`, setup_hint);
  if (/error opening pool.*\(2\)|namespace '.*' does not exist/.test(text))
    throw new DriverError('not-found', `Ceph pool ${poolSpec(where)} does not exist`);
  if (tolerate?.test(text)) return '';
  throw new DriverError('failed', `"${program} ${args.join(' ')}" failed with status ${code}: ${text}`);
};
