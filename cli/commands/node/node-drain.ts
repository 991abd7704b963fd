/** `skein node drain` and `undrain`: everything off a node, and back. */
import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { parseDuration } from '../../options/sizes.ts';
import type { ExitStatus } from '../../runtime/exit-status.ts';
import { exit_status } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { type EvacuateOptions, evacuateOp, proposeEvacuation } from './node-evacuate.ts';

export type DrainOptions = Pick<EvacuateOptions, 'to' | 'allowRestart' | 'force'> & SubmitOptions;

export function describeDrain(command: Command): Command {
  return addSubmitOptions(command, 'show what would go where, and change nothing')
    .description('nothing new comes to a node, and every instance leaves it; `undrain` brings them back')
    .argument('<node>')
    .option('--to <node>', 'all to this node; without it each goes where placement finds it best')
    .option('--allow-restart', 'what runs and cannot be migrated may be stopped and started elsewhere')
    .option('-f, --force', 'do not ask');
}

export function drainOp(name: string, options: DrainOptions): OpInput {
  return { ...evacuateOp(name, { ...options, primaryOnly: true }), skein_drain: true };
}

export async function drainCommand(
  session: Session,
  name: string,
  options: DrainOptions,
): Promise<ExitStatus> {
  const { dryRun: _, ...submit } = options;
  const node = await proposeEvacuation(session, name, { ...options, primaryOnly: true });
  if (node === null) return exit_status.ok;
  const status = await submitJobs(session, [[drainOp(name, options)]], submit);
  if (status === exit_status.ok)
    session.terminal.err(
      `node ${node} is drained; to end that, and bring everything back: skein node undrain ${node}\n`,
    );
  return status;
}

export interface GoDownOptions extends SubmitOptions {
  readonly timeLimit?: string;
  readonly shutdownTimeout?: string;
}

export function describeGoDown(command: Command): Command {
  return addSubmitOptions(command)
    .description('a host is about to be shut down: its guests leave it or are stopped, until it is back')
    .argument('[node]', 'left out: this host')
    .option('--time-limit <time>', 'guests may leave for so long (the cluster’s host_shutdown_ms)')
    .option('--shutdown-timeout <time>', 'given to a guest to shut down (2m)');
}

/** For the service manager, before it stops `skeind`. */
export async function goDownCommand(
  session: Session,
  name: string | undefined,
  options: GoDownOptions,
): Promise<ExitStatus> {
  const { timeLimit, shutdownTimeout } = options;
  const op = {
    OP_ID: 'OP_NODE_GO_DOWN',
    node_name: name ?? (await session.call('status', {})).name,
    ...(timeLimit === undefined ? {} : { time_limit: parseDuration(timeLimit, '--time-limit') }),
    ...(shutdownTimeout === undefined
      ? {}
      : { shutdown_timeout: parseDuration(shutdownTimeout, '--shutdown-timeout') }),
  };
  return submitJobs(session, [[op]], options);
}

export interface UndrainOptions extends SubmitOptions {
  readonly return: boolean;
  readonly allowRestart?: boolean;
}

export function describeUndrain(command: Command): Command {
  return addSubmitOptions(command)
    .description('new instances may come to a node again, and what `drain` moved away comes back')
    .argument('<node>')
    .option('--return', 'bring back what was moved away (the default)', true)
    .option('--no-return', 'what was moved stays where it is now')
    .option('--allow-restart', 'what runs and cannot be migrated may be stopped and started on the node');
}

export function undrainCommand(session: Session, name: string, options: UndrainOptions): Promise<ExitStatus> {
  const op = {
    OP_ID: 'OP_NODE_UNDRAIN',
    node_name: name,
    move_back: options.return,
    allow_restart: options.allowRestart === true,
  };
  return submitJobs(session, [[op]], options);
}
