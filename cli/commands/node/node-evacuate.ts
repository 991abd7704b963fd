/** `skein node evacuate`: everything off a node, after one plan that is shown and asked about first. */
import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import type { ApiMethods } from '../../../src/node/api/api-types.ts';
import { formatTable } from '../../output/table.ts';
import { confirm } from '../../runtime/confirm.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

export interface EvacuateOptions extends SubmitOptions {
  readonly primaryOnly?: boolean;
  readonly secondaryOnly?: boolean;
  readonly newSecondary?: string;
  readonly to?: string;
  readonly allowRestart?: boolean;
  readonly earlyRelease?: boolean;
  readonly force?: boolean;
}

type Answer = ApiMethods['evacuation.plan']['result'];
type Plan = Answer['plan'];

export function describeEvacuate(command: Command): Command {
  return addSubmitOptions(command, 'show what would go where, and change nothing')
    .description('move every instance off a node; the node stays as it is, drained or not')
    .argument('<node>')
    .option('-p, --primary-only', 'only instances that run there, or would')
    .option('-s, --secondary-only', 'only second copies of mirrored disks')
    .option('-n, --new-secondary <node>', 'only second copies, all to this node: -s --to NODE')
    .option('--to <node>', 'all to this node; without it each goes where placement finds it best')
    .option(
      '--allow-restart',
      'what runs and cannot be migrated may be stopped and started elsewhere; without it nothing that runs is stopped',
    )
    .option('--early-release', 'Ganeti’s; changes nothing: a copy is let go when the next one begins')
    .option('-f, --force', 'do not ask');
}

/** What is asked for, as the job and the plan of it take it. */
interface Asked {
  readonly mode: 'all' | 'primary-only' | 'secondary-only';
  readonly to: string | undefined;
  readonly allow_restart: boolean;
}

function askedBy(options: EvacuateOptions): Asked {
  const { primaryOnly, newSecondary, to } = options;
  const secondaryOnly = options.secondaryOnly || newSecondary !== undefined;
  if (primaryOnly && secondaryOnly)
    throw usageError(
      '--primary-only and --secondary-only or --new-secondary exclude each other',
      'neither, for both; --to NODE names a node for either',
    );
  if (newSecondary !== undefined && to !== undefined && newSecondary !== to)
    throw usageError('--new-secondary and --to name two nodes', 'one of them');
  return {
    mode: primaryOnly ? 'primary-only' : secondaryOnly ? 'secondary-only' : 'all',
    to: to ?? newSecondary,
    allow_restart: options.allowRestart === true,
  };
}

export function evacuateOp(name: string, options: EvacuateOptions): OpInput {
  const { mode, to, allow_restart } = askedBy(options);
  return {
    OP_ID: 'OP_NODE_EVACUATE',
    node_name: name,
    mode,
    ...(to === undefined ? {} : { remote_node: to }),
    allow_restart,
    early_release: options.earlyRelease === true,
  };
}

export async function evacuateCommand(
  session: Session,
  name: string,
  options: EvacuateOptions,
): Promise<ExitStatus> {
  const op = evacuateOp(name, options);
  const { dryRun: _, ...submit } = options;
  const node = await proposeEvacuation(session, name, options);
  if (node === null) return exit_status.ok;
  const row = await session.queryOne('node', name);
  const hint =
    row.drained === true
      ? `node ${node} is drained: nothing new comes there`
      : `node ${node} is not drained by this, and takes new instances; to change that: skein node modify ${node} --drained yes`;
  const status = await submitJobs(session, [[op]], submit);
  const takes_nothing = row.offline === true || row.health === 'lost' || row.health === 'fenced';
  if (status === exit_status.ok && !takes_nothing) session.terminal.err(`${hint}\n`);
  return status;
}

/** Shows the plan, if that is all that was asked for; else asks whether it is to be carried out. To the node's name then, else null. */
export async function proposeEvacuation(
  session: Session,
  name: string,
  options: EvacuateOptions,
): Promise<string | null> {
  if (options.dryRun) {
    await dryRunOf(session, name, options);
    return null;
  }
  const { name: node } = await session.queryOne('node', name);
  if (!options.force) {
    const { plan, refused } = await askPlan(session, name, options);
    if (refused !== null) throw refusalError(refused, name);
    await confirm(session.terminal, lossOf(plan), plan.moves.length + plan.copies.length === 0);
  }
  return String(node);
}

function askPlan(session: Session, node: string, options: EvacuateOptions): Promise<Answer> {
  const { mode, to, allow_restart } = askedBy(options);
  return session.call('evacuation.plan', {
    node,
    mode,
    allow_restart,
    ...(to === undefined ? {} : { to }),
  });
}

/** It ends as the command itself would begin. */
async function dryRunOf(session: Session, name: string, options: EvacuateOptions): Promise<ExitStatus> {
  const { plan, refused } = await askPlan(session, name, options);
  if (session.globals.json) session.printJson({ plan, refused });
  else if (plan.moves.length + plan.copies.length + plan.stuck.length === 0)
    session.print(`node ${plan.node.name}: nothing is to be moved`);
  else session.printLines(planLines(plan));
  if (refused !== null) throw refusalError(refused, name);
  return exit_status.ok;
}

function refusalError(refused: string, node: string): CliError {
  const next = refused.includes('cannot be relocated')
    ? `each by itself, skein instance migrate NAME or, if it is stopped, skein instance move -n NODE NAME; or leave it there: skein node modify -D yes ${node}`
    : `skein node evacuate ${node} --dry-run, or --help`;
  return new CliError(`nothing was done: ${refused}`, next, exit_status.failure);
}

const told: { readonly [how in Plan['moves'][number]['how']]: string } = {
  migrates: 'is migrated, and runs on',
  restarts: 'is stopped, and started there',
  'stays-down': 'stays stopped',
};

const shown = (warning: string | null): string => (warning === null ? '' : ` (${warning})`);

function planLines({ moves, copies, stuck }: Plan): readonly string[] {
  const columns = ['Instance', 'To', 'How'].map((title) => ({ title, align: 'left' as const }));
  const rows = [
    ...moves.map(({ instance, to, how, warning }) => [
      instance.name,
      to.name,
      `${told[how]}${shown(warning)}`,
    ]),
    ...copies.map(({ instance, to, warning }) => [
      instance.name,
      to.name,
      `gets its second copy there${shown(warning)}`,
    ]),
    ...stuck.map(({ instance, reason }) => [instance.name, '-', `cannot go: ${reason}`]),
  ];
  return formatTable(columns, rows, { headers: true, separator: null });
}

function lossOf({ node, moves, copies }: Plan): string {
  const replaced =
    copies.length === 0
      ? ''
      : ` Second copies that are made anew, one after the other: ${copies
          .map(({ instance, to, warning }) => `${instance.name} on ${to.name}${shown(warning)}`)
          .join(', ')}. Until each is up to date its instance has one copy only.`;
  if (moves.length === 0) return `This will move no instance off node ${node.name}.${replaced}`;
  const all = moves.map(({ instance, to }) => `${instance.name} to ${to.name}`).join(', ');
  const restarted = moves.filter(({ how }) => how === 'restarts').map(({ instance }) => instance.name);
  const count = moves.length === 1 ? '1 instance' : `${moves.length} instances`;
  const stop =
    restarted.length === 0
      ? 'None of them is stopped.'
      : `Stopped, and started there: ${restarted.join(', ')}.`;
  return `This will move ${count} off node ${node.name}: ${all}. ${stop}${replaced}`;
}
