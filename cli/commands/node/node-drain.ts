/** `skein node drain`, `undrain` and `prepare-shutdown`: move the instances off a node, and later back. */
import { type Command, Option } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { parseDuration } from '../../options/sizes.ts';
import type { ExitStatus } from '../../runtime/exit-status.ts';
import { exit_status } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import {
  addSubmitOptions,
  jobReason,
  parsePriority,
  type SubmitOptions,
  submitJobs,
} from '../../runtime/submit.ts';
import { prepareOwnHost } from '../cluster/shutdown.ts';
import { type EvacuateOptions, evacuateOp, proposeEvacuation } from './node-evacuate.ts';
import { withStopTime } from './stop-time.ts';

export type DrainOptions = Pick<EvacuateOptions, 'to' | 'allowRestart' | 'force' | 'localDisks'> &
  SubmitOptions;

export function describeDrain(command: Command): Command {
  return addSubmitOptions(command, 'show the plan and change nothing')
    .description('move all instances off a node and keep new ones away, until `undrain`')
    .argument('<node>')
    .option('--to <node>', 'move all instances to this node (default: choose a node for each)')
    .option('--allow-restart', 'restart instances on another node if they cannot be live-migrated')
    .addOption(
      new Option(
        '--local-disks <action>',
        'move instances with local disks together with their disks, stop them until `undrain`, or skip them; stop and skip also apply to instances that are tied to a device',
      ).choices(['move', 'stop', 'skip']),
    )
    .option('-f, --force', 'do not ask for confirmation');
}

export function drainOp(name: string, options: DrainOptions): OpInput {
  return {
    ...evacuateOp(name, { ...options, primaryOnly: true }),
    skein_drain: true,
    ...(options.localDisks && { skein_local_disks: options.localDisks }),
  };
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
      `node ${node} is drained; to undo this and move its instances back: skein node undrain ${options.allowRestart ? '--allow-restart ' : ''}${node}\n`,
    );
  return status;
}

export interface GoDownOptions extends SubmitOptions {
  readonly timeLimit?: string;
  readonly shutdownTimeout?: string;
}

export function describeGoDown(command: Command): Command {
  return addSubmitOptions(command)
    .description(
      'move or stop the instances of a host that is about to shut down; they return when it is back',
    )
    .argument('[node]', 'the node (default: this host)')
    .option(
      '--time-limit <time>',
      'time allowed for moving instances (default: the HA parameter host_shutdown_ms)',
    )
    .option('--shutdown-timeout <time>', 'how long to wait for a guest to shut down (default: 2m)');
}

/**
 * Runs `skein node prepare-shutdown`, which moves or stops the guests of a host that is about to shut down.
 * The service manager calls it before it stops the agent (`skeind`).
 */
export async function goDownCommand(
  session: Session,
  name: string | undefined,
  options: GoDownOptions,
): Promise<ExitStatus> {
  const { timeLimit, shutdownTimeout } = options;
  const limits = {
    ...(timeLimit === undefined ? {} : { time_limit: parseDuration(timeLimit, '--time-limit') }),
    ...(shutdownTimeout === undefined
      ? {}
      : { shutdown_timeout: parseDuration(shutdownTimeout, '--shutdown-timeout') }),
  };
  const own_name = (await session.call('status', {})).name;
  const node_name = name ?? own_name;
  if (node_name === own_name && !options.submit && !options.printJobid && !options.dryRun) {
    const priority = parsePriority(options.priority ?? 'normal');
    // systemd sets this variable only for the commands that stop a service.
    const is_service_stopping = session.terminal.env['SERVICE_RESULT'] !== undefined;
    const reason = jobReason(session, options);
    const status = await withStopTime(session, limits, (fitted) =>
      prepareOwnHost(session, { ...fitted, is_service_stopping, priority, reason }),
    );
    if (status !== null) return status;
  }
  return submitJobs(session, [[{ OP_ID: 'OP_NODE_GO_DOWN', node_name, ...limits }]], options);
}

export interface UndrainOptions extends SubmitOptions {
  readonly return: boolean;
  readonly allowRestart?: boolean;
}

export function describeUndrain(command: Command): Command {
  return addSubmitOptions(command)
    .description('allow new instances on a node again, and move back those that `drain` moved away')
    .argument('<node>')
    .option('--return', 'move the instances back', true)
    .option('--no-return', 'leave the instances where they are now')
    .option('--allow-restart', 'restart instances on the node if they cannot be live-migrated');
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
