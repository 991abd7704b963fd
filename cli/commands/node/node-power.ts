/** `skein node power` and `skein node health`: Ganeti's out-of-band commands. */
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
    .option('--oob-timeout <seconds>', 'given to the program for one node (60)')
    .option('--no-headers', 'no titles')
    .option('--separator <text>', 'between fields, which are then not aligned');
}

export function describePower(command: Command): Command {
  return addCommon(command)
    .description(
      'switch nodes on or off by their out-of-band program (node parameter oob_program), or ask it',
    )
    .argument('<on|off|cycle|status>', 'off and cycle are never done to the node that leads')
    .argument('[nodes...]', 'on and status: none named means all')
    .option('-f, --force', 'do not ask before off and cycle')
    .option('--all', 'every node but the one that leads, for off and cycle')
    .option('--ignore-status', 'switch off what is not marked offline, too')
    .option('--power-delay <seconds>', 'between two nodes that are switched on (2)');
}

export function describeHealth(command: Command): Command {
  return addCommon(command)
    .description('what the management boards of nodes say of their parts')
    .argument('[nodes...]', 'none named: all');
}

function oobOp(command: string, nodes: readonly string[], { oobTimeout }: HealthOptions): OpInput {
  return {
    OP_ID: 'OP_OOB_COMMAND',
    node_names: nodes,
    command,
    ...(oobTimeout === undefined ? {} : { timeout: parseWhole(oobTimeout, '--oob-timeout', 1) }),
  };
}

/** @throws CliError */
export async function powerCommand(
  session: Session,
  word: string,
  nodes: readonly string[],
  options: PowerOptions,
): Promise<ExitStatus> {
  if (!words.includes(word)) throw usageError(`power "${word}" is not known`, `one of ${words.join(', ')}`);
  if (options.all && nodes.length > 0)
    throw usageError('--all and names of nodes exclude each other', 'one of them');
  const ends = word === 'off' || word === 'cycle';
  if (ends && nodes.length === 0 && !options.all)
    throw usageError(`power ${word}: no node was named`, `skein node power ${word} NODE, or --all`);
  const op: OpInput = {
    ...oobOp(`power-${word}`, nodes, options),
    ...(options.ignoreStatus ? { ignore_status: true } : {}),
    ...(options.powerDelay === undefined ? {} : { power_delay: parseDelay(options.powerDelay) }),
  };
  if (ends && !options.force)
    await confirm(session.terminal, await lossOf(session, `power ${word}`, nodes), false);
  const cellOf = (payload: unknown): readonly string[] => {
    if (word !== 'status') return ['invoked'];
    return [(payload as { readonly powered: boolean }).powered ? 'powered' : 'unpowered'];
  };
  const marks = session.globals.ganeti && word === 'off' && !options.ignoreStatus;
  return submitTable(session, [...(marks ? await markOffline(session, nodes) : []), op], options, cellOf);
}

/** What Ganeti's command does first. Never forced: `-f` spares a question here, and gives up no instance. */
async function markOffline(session: Session, names: readonly string[]): Promise<readonly OpInput[]> {
  const rows = await session.query('node', names, false, ['name', 'master', 'offline']);
  // The job will refuse the leader, and nothing is to have changed by then.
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
    .description('have a host reboot itself at once, whatever runs there')
    .argument('<node>')
    .option('-f, --force', 'even the node that leads')
    .option('--yes', 'do not ask');
}

export async function powercycleCommand(
  session: Session,
  node: string,
  options: PowercycleOptions,
): Promise<ExitStatus> {
  if (!options.yes)
    await confirm(session.terminal, await lossOf(session, 'power cycle', [node]), false, '--yes');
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
  throw usageError(`--power-delay: "${text}" is no number of seconds`, '--power-delay 2.5');
}

/** Which nodes, and what runs there or may. */
async function lossOf(session: Session, what: string, names: readonly string[]): Promise<string> {
  const rows = await session.query('node', names, false, ['name', 'master', 'heard_ms', 'health']);
  const meant = names.length > 0 ? rows : rows.filter((row) => row.master !== true);
  const instances = await session.query('instance', [], false, ['name', 'pnode', 'status', 'admin_state']);
  const lines = meant.map((row) => {
    const up =
      row.heard_ms !== null && row.heard_ms !== undefined && row.health !== 'lost' && row.health !== 'fenced';
    const lost = instances.filter((one) => one.pnode === row.name && mayRun(one)).map(({ name }) => name);
    const node = `${row.name} (${up ? 'up' : 'not heard'})`;
    if (lost.length === 0) return `${node}, where nothing is to run`;
    return `${node}, which ends at once, unsaved work lost: ${lost.join(', ')}`;
  });
  return `This will ${what} ${lines.join('; ')}.`;
}

function mayRun({ status, admin_state }: Row): boolean {
  return admin_state === 'up' || ['running', 'paused', 'ERROR_up'].includes(String(status));
}

type NodeResult = readonly [readonly [number, string], readonly [number, unknown]];

/** As Ganeti shows results that are none. */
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
