/** `skein maintenance`: reboots hosts in batches, and moves their instances to other nodes meanwhile. */

import type { Command } from 'commander';
import type { OpInput, OpLogLine } from '../../../src/config/model.ts';
import { parseWhole } from '../../options/key-values.ts';
import { parseDuration } from '../../options/sizes.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

const opcode = 'OP_MAINTENANCE_RUN';
/**
 * Maps the values of `--reboot-by` to the values of the opcode's parameter. The option also accepts the
 * opcode's values.
 */
const reboot_methods: ReadonlyMap<string, string> = new Map([
  ['script', 'program'],
  ['oob', 'oob'],
  ['manual', 'hand'],
]);

interface WhichOptions {
  readonly nodeGroup?: string;
  readonly offline?: boolean;
  readonly atOnce?: string;
}

interface RunOptions extends WhichOptions, SubmitOptions {
  readonly force?: boolean;
  readonly rebootBy: string;
  readonly moveBack: boolean;
  readonly rebootTimeout?: string;
  readonly shutdownTimeout?: string;
}

function addWhich(command: Command): Command {
  return command
    .argument('[nodes...]', 'nodes to reboot (default: all)')
    .option('-g, --node-group <group>', 'only nodes of this group')
    .option(
      '--parallel, --at-once <n>',
      'reboot at most this many hosts at a time (default: a tenth of the cluster, at least 1)',
    )
    .option('--offline', 'shut instances down instead of moving them');
}

/** The fields of a job that these commands use. */
interface JobRow {
  readonly id: number;
  readonly status: string;
  readonly end_ts: number | null;
  readonly hold: string | null;
  readonly ops: readonly OpInput[];
  readonly oplog: readonly (readonly OpLogLine[])[];
}

/**
 * Returns the maintenance job with the given ID. Without an ID, it returns the only unfinished maintenance
 * job.
 */
async function findMaintenanceJob(session: Session, text: string | undefined): Promise<JobRow> {
  const rowsOf = async (names: readonly string[]): Promise<readonly JobRow[]> =>
    (await session.query('job', names, false)) as unknown as readonly JobRow[];
  if (text !== undefined) {
    const id = parseWhole(text, 'job', 1);
    const [row] = await rowsOf([String(id)]);
    if (row === undefined || !isMaintenance(row))
      throw usageError(`job ${id} is not a maintenance job`, 'skein job list');
    return row;
  }
  const open = (await rowsOf([])).filter((row) => isMaintenance(row) && row.end_ts === null);
  if (open.length === 1) return open[0]!;
  throw new CliError(
    open.length === 0
      ? 'no maintenance is in progress'
      : `${open.length} maintenance jobs are in progress: give a job ID`,
    'skein job list',
  );
}

function isMaintenance({ ops }: JobRow): boolean {
  return ops.some(({ OP_ID }) => OP_ID === opcode);
}

async function hold(session: Session, text: string | undefined, why: string | null): Promise<void> {
  const { id } = await findMaintenanceJob(session, text);
  await session.call('job.hold', { job: id, why });
  if (session.globals.json) session.printJson({ job: id, hold: why });
  else if (why === null) session.print(`job ${id} resumed`);
  else
    session.print(`job ${id} will pause after the current step; to resume: skein maintenance resume ${id}`);
}

async function status(session: Session, text: string | undefined): Promise<ExitStatus> {
  const job = await findMaintenanceJob(session, text);
  if (session.globals.json) {
    session.printJson(job);
    return exit_status.ok;
  }
  session.print(`job ${job.id}: ${job.hold === null ? job.status : `paused: ${job.hold}`}`);
  const log = job.oplog[0] ?? [];
  for (const [, [seconds], , line] of log.slice(-20))
    session.print(`  ${new Date(seconds * 1000).toISOString().slice(11, 19)} ${String(line)}`);
  if (job.hold !== null) session.print(`to resume: skein maintenance resume ${job.id}`);
  return exit_status.ok;
}

function atOnce({ atOnce: text }: WhichOptions): { readonly at_once?: number } {
  return text === undefined ? {} : { at_once: parseWhole(text, '--parallel', 1) };
}

function runOp(nodes: readonly string[], options: RunOptions): OpInput {
  const reboot_by = reboot_methods.get(options.rebootBy) ?? options.rebootBy;
  if (![...reboot_methods.values()].includes(reboot_by))
    throw usageError(
      `invalid --reboot-by "${options.rebootBy}"`,
      `one of ${[...reboot_methods.keys()].join(', ')}`,
    );
  return {
    OP_ID: opcode,
    nodes,
    ...(options.nodeGroup === undefined ? {} : { group_name: options.nodeGroup }),
    offline: options.offline === true,
    ...atOnce(options),
    reboot_by,
    move_back: options.moveBack,
    ...(options.rebootTimeout === undefined
      ? {}
      : { reboot_timeout: parseWhole(options.rebootTimeout, '--reboot-timeout', 1) }),
    ...(options.shutdownTimeout === undefined
      ? {}
      : { shutdown_timeout: parseDuration(options.shutdownTimeout, '--shutdown-timeout') }),
  };
}

export const register: Register = (program, wrap) => {
  const maintenance = program
    .command('maintenance')
    .description('reboot hosts in turn (rolling maintenance)');
  addWhich(addExamples(maintenance.command('plan'), 'skein maintenance plan -g rack7'))
    .description('show the reboot order, with the steps, estimated times and load; changes nothing')
    .action(
      wrap(async (session, nodes: string[], options: WhichOptions) => {
        const answer = await session.call('maintenance.plan', {
          nodes,
          ...(options.nodeGroup === undefined ? {} : { group: options.nodeGroup }),
          offline: options.offline === true,
          ...atOnce(options),
        });
        if (session.globals.json) session.printJson(answer.plan);
        else for (const line of answer.lines) session.print(line);
      }),
    );
  addSubmitOptions(
    addWhich(
      addExamples(maintenance.command('run'), 'skein maintenance run n1 n2 n3', {
        note: 'Drain two hosts at a time, and reboot them yourself',
        line: 'skein maintenance run -g rack7 --parallel 2 --reboot-by manual',
      }),
    ),
  )
    .description('drain, reboot, check and refill each host, as one job that pauses if there is a problem')
    .option(
      '--reboot-by <how>',
      'script: each node runs /etc/skein/reboot-node; oob: power cycle through the node’s BMC or oob_program; manual: you reboot each host',
      'script',
    )
    .option('-f, --force', 'do not ask for confirmation before rebooting all nodes')
    .option('--no-move-back', 'do not move instances back afterwards')
    .option(
      '--reboot-timeout <seconds>',
      'pause the job if a host is not back within this time (default: 1800)',
    )
    .option('--shutdown-timeout <time>', 'how long to wait for a guest to shut down (default: 2m)')
    .action(
      wrap(async (session, nodes: string[], options: RunOptions) => {
        const op = runOp(nodes, options);
        if (nodes.length === 0 && options.nodeGroup === undefined && !options.force && !options.dryRun) {
          const all = (await session.query('node', [], false, ['name'])).map(({ name }) => name);
          const loss = `This will reboot all ${all.length} nodes in turn: ${all.join(', ')}.`;
          await confirm(session, loss, false);
        }
        return submitJobs(session, [[op]], options);
      }),
    );
  addExamples(maintenance.command('status'), 'skein maintenance status')
    .description('show the progress of a maintenance job')
    .argument('[job]', 'job ID (default: the maintenance in progress)')
    .action(wrap((session, job: string | undefined) => status(session, job)));
  addExamples(maintenance.command('pause'), 'skein maintenance pause --reason "checking n2"')
    .description('pause a maintenance job after its current step')
    .argument('[job]', 'job ID (default: the maintenance in progress)')
    .option('--reason, --why <text>', 'reason to show in the job’s status', 'paused by an operator')
    .action(
      wrap((session, job: string | undefined, options: { readonly why: string }) =>
        hold(session, job, options.why),
      ),
    );
  addExamples(maintenance.command('resume'), 'skein maintenance resume')
    .description('resume a paused maintenance job')
    .argument('[job]', 'job ID (default: the maintenance in progress)')
    .action(wrap((session, job: string | undefined) => hold(session, job, null)));
};
