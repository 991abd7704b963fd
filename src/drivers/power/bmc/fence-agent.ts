/**
 * Common code for running the fence agents of the package `fence-agents`. It passes their options on standard
 * input, and interprets their answers.
 */
import { type CommandResult, type RunOptions, runCommand } from '../../process/run-command.ts';
import type { DriverError } from '../../types.ts';

export type FenceAction = 'status' | 'on' | 'off';

export function runAgent(
  argv: readonly string[],
  options: Readonly<Record<string, string | number>>,
  how: Pick<RunOptions, 'timeout_ms' | 'env' | 'cwd'>,
): Promise<CommandResult> {
  // Quote each value. A fence agent removes one pair of quotes, so any spaces and quotes at the ends of the
  // value itself survive.
  const input = Object.entries(options).map(([name, value]) => `${name}="${value}"\n`);
  return runCommand(argv, { ...how, input: input.join(''), allow_failure: true });
}

/**
 * Returns whether the host has power after the action. A fence agent exits with 2 for "off", but so does
 * Python for a script that it cannot read, so the output is checked too.
 * @throws `failure` if the fence agent has not given a clear answer
 */
export function poweredAfter(
  action: FenceAction,
  { code, stdout }: CommandResult,
  failure: DriverError,
): boolean {
  if (action !== 'status' && code === 0) return action === 'on';
  if (action === 'status' && code === 0 && stdout.trim() === 'Status: ON') return true;
  if (action === 'status' && code === 2 && stdout.trim() === 'Status: OFF') return false;
  throw failure;
}

/** The first error that a fence agent has logged, without its time. */
export function agentError({ code, stderr }: CommandResult): string {
  const line = /ERROR: (.+)/.exec(stderr)?.[1] ?? stderr.trim().split('\n').at(-1);
  return line?.slice(0, 400) || `the fence agent ended with status ${code}`;
}
