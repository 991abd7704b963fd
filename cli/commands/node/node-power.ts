/**
 * `skein node power` and `skein node health`: Ganeti's out-of-band commands, which reach a host through its
 * management controller or a script, without its agent.
 */
import type { Command } from 'commander';
import type { Job, OpInput } from '../../../src/config/model.ts';
import { parseWhole } from '../../options/key-values.ts';
import type { Row } from '../../output/fields.ts';
import { formatTable } from '../../output/table.ts';
import { confirm } from '../../runtime/confirm.ts';
import { type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface TableChoice {
  readonly headers: boolean;
  readonly separator?: string;
}

interface HealthOptions extends SubmitOptions, TableChoice {
  readonly oobTimeout?: string;
}

export interface PowerOptions extends HealthOptions {
  readonly force?: boolean;
  readonly all?: boolean;
  readonly ignoreStatus?: boolean;
  readonly powerDelay?: string;
}

const words = ['on', 'off', 'cycle', 'status'];

function addCommon(command: Command): Command {
  return addSubmitOptions(command)
    .option('--oob-timeout <seconds>', 'timeout of the out-of-band script for each node (default: 60)')
    .option('--no-headers', 'omit the column headers')
    .option('--separator <text>', 'separate fields with this text instead of aligning them');
}

export function describePower(command: Command): Command {
  return addCommon(command)
    .description('control or query the power of nodes through their BMC or out-of-band script')
    .argument('<on|off|cycle|status>', 'off and cycle are refused for the leader')
    .argument('[nodes...]', 'the nodes (default for on and status: all)')
    .option('-f, --force', 'do not ask for confirmation before off and cycle')
    .option('--all', 'for off and cycle: all nodes except the leader')
    .option('--ignore-status', 'also power off nodes that are not marked offline')
    .option('--power-delay <seconds>', 'delay between powering on two nodes (default: 2)');
}

export function describeHealth(command: Command): Command {
  return addCommon(command)
    .description('show the hardware health that the nodes’ BMCs report')
    .argument('[nodes...]', 'the nodes (default: all)');
}

function oobOp(command: string, nodes: readonly string[], { oobTimeout }: HealthOptions): OpInput {
  return {
    OP_ID: 'OP_OOB_COMMAND',
    node_names: nodes,
    command,
    ...(oobTimeout === undefined ? {} : { timeout: parseWhole(oobTimeout, '--oob-timeout', 1) }),
  };
}

/**
 * Runs `skein node power`.
 * @throws CliError if the arguments are invalid or the user declines
 */
export async function powerCommand(
  session: Session,
  word: string,
  nodes: readonly string[],
  options: PowerOptions,
): Promise<ExitStatus> {
  if (!words.includes(word))
    throw usageError(`unknown power command "${word}"`, `one of ${words.join(', ')}`);
  if (options.all && nodes.length > 0)
    throw usageError('--all cannot be combined with node names', 'give only one of them');
  const ends = word === 'off' || word === 'cycle';
  if (ends && nodes.length === 0 && !options.all)
    throw usageError(`power ${word}: no node was given`, `skein node power ${word} NODE, or --all`);
  const op: OpInput = {
    ...oobOp(`power-${word}`, nodes, options),
    ...(options.ignoreStatus ? { ignore_status: true } : {}),
    ...(options.powerDelay === undefined ? {} : { power_delay: parseDelay(options.powerDelay) }),
  };
  if (ends && !options.force) await confirm(session, await lossOf(session, `power ${word}`, nodes), false);
  const cellOf = (payload: unknown): readonly string[] => {
    if (word !== 'status') return ['invoked'];
    return [(payload as { readonly powered: boolean }).powered ? 'powered' : 'unpowered'];
  };
  const marks = session.globals.ganeti && word === 'off' && !options.ignoreStatus;
  return submitTable(session, [...(marks ? await markOffline(session, nodes) : []), op], options, cellOf);
}

/**
 * Returns the opcodes that mark the nodes offline, as Ganeti does before it powers them off. They never set
 * `force`, because `-f` here only skips the confirmation, and must not mark a node offline at the cost of its
 * instances.
 */
async function markOffline(session: Session, names: readonly string[]): Promise<readonly OpInput[]> {
  const rows = await session.query('node', names, false, ['name', 'master', 'offline']);
  // The job will refuse to power off the leader. Mark nothing offline in that case, so that the failed job
  // changes nothing.
  if (rows.some(({ master }) => master === true)) return [];
  return rows
    .filter(({ offline }) => offline !== true)
    .map(({ name }) => ({ OP_ID: 'OP_NODE_SET_PARAMS', node_name: name, offline: true }));
}

export interface PowercycleOptions extends SubmitOptions {
  readonly force?: boolean;
  readonly yes?: boolean;
}

export function describePowercycle(command: Command): Command {
  return addSubmitOptions(command)
    .description('hard-reboot a host immediately, without stopping its instances')
    .argument('<node>')
    .option('-f, --force', 'allow it for the leader too')
    .option('--yes', 'do not ask for confirmation');
}

export async function powercycleCommand(
  session: Session,
  node: string,
  options: PowercycleOptions,
): Promise<ExitStatus> {
  if (!options.yes) await confirm(session, await lossOf(session, 'power cycle', [node]), false, '--yes');
  const op = { OP_ID: 'OP_NODE_POWERCYCLE', node_name: node, force: options.force === true };
  return submitJobs(session, [[op]], options);
}

export function healthCommand(
  session: Session,
  nodes: readonly string[],
  options: HealthOptions,
): Promise<ExitStatus> {
  return submitTable(session, [oobOp('health', nodes, options)], options, (payload) =>
    (payload as readonly (readonly [string, string])[]).map(([item, state]) => `${item}=${state}`),
  );
}

function parseDelay(text: string): number {
  const value = /^\d+(\.\d+)?$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isFinite(value)) return value;
  throw usageError(`invalid --power-delay "${text}": expected a number of seconds`, '--power-delay 2.5');
}

/**
 * Returns the confirmation text. It lists the affected nodes and the instances that may be running on them.
 */
async function lossOf(session: Session, what: string, names: readonly string[]): Promise<string> {
  const rows = await session.query('node', names, false, ['name', 'master', 'heard_ms', 'health']);
  const meant = names.length > 0 ? rows : rows.filter((row) => row.master !== true);
  const instances = await session.query('instance', [], false, ['name', 'pnode', 'status', 'admin_state']);
  const lines = meant.map((row) => {
    const up =
      row.heard_ms !== null && row.heard_ms !== undefined && row.health !== 'lost' && row.health !== 'fenced';
    const lost = instances.filter((one) => one.pnode === row.name && mayRun(one)).map(({ name }) => name);
    const node = `${row.name} (${up ? 'up' : 'unreachable'})`;
    if (lost.length === 0) return `${node}, which has no running instances`;
    return `${node}, killing these instances and losing their unsaved data: ${lost.join(', ')}`;
  });
  return `This will ${what} ${lines.join('; ')}.`;
}

function mayRun({ status, admin_state }: Row): boolean {
  return admin_state === 'up' || ['running', 'paused', 'ERROR_up'].includes(String(status));
}

type NodeResult = readonly [readonly [number, string], readonly [number, unknown]];

/** Ganeti's placeholders for a missing result, by result status. */
const no_result: Readonly<Record<number, string>> = { 2: '(nodata)', 3: '(unavail)' };

async function submitTable(
  session: Session,
  ops: readonly OpInput[],
  choice: SubmitOptions & TableChoice,
  cellsOf: (payload: unknown) => readonly string[],
): Promise<ExitStatus> {
  let found: ExitStatus = exit_status.ok;
  const print = (job: Job): void => {
    const rows = (job.ops.at(-1)!.result as readonly NodeResult[]).flatMap(
      ([[, name], [status, payload]]) => {
        if (status !== 0) found = exit_status.failure;
        const cells = status === 0 ? cellsOf(payload) : [no_result[status] ?? '(unknown)'];
        return (cells.length === 0 ? [''] : cells).map((cell, at) => [at === 0 ? name : '', cell]);
      },
    );
    const columns = ['Node', 'Status'].map((title) => ({ title, align: 'left' }) as const);
    session.printLines(
      formatTable(columns, rows, { headers: choice.headers, separator: choice.separator ?? null }),
    );
  };
  const status = await submitJobs(session, [ops], choice, { onSuccess: print });
  return status === exit_status.ok ? found : status;
}
