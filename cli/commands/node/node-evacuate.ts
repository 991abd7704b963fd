/**
 * `skein node evacuate`: moves all instances off a node. It first shows the plan and asks for confirmation.
 */
import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { blamesLocalDisks } from '../../../src/errors/released-messages.ts';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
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
  /**
   * What to do with instances whose disks exist only on this node. Only `skein node drain` has this option.
   */
  readonly localDisks?: LocalAction;
  readonly force?: boolean;
}

type Answer = ApiMethods['evacuation.plan']['result'];
type Plan = Answer['plan'];
type LocalAction = NonNullable<Plan['local']>[number]['action'];

export function describeEvacuate(command: Command): Command {
  return addSubmitOptions(command, 'show the plan and change nothing')
    .description('move all instances off a node, without marking it drained')
    .argument('<node>')
    .option('-p, --primary-only', 'move only instances whose primary node this is')
    .option('-s, --secondary-only', 'move only secondary replicas')
    .option('-n, --new-secondary <node>', 'move only secondary replicas, to this node (same as -s --to NODE)')
    .option('--to <node>', 'move everything to this node (default: choose a node for each instance)')
    .option('--allow-restart', 'restart instances on another node if they cannot be live-migrated')
    .option(
      '--early-release',
      'delete the old replica at once, before the new one is in sync; this risks the data',
    )
    .option('-f, --force', 'do not ask for confirmation');
}

/** The request in the form that both the opcode and the `evacuation.plan` call take. */
interface EvacuationRequest {
  readonly mode: 'all' | 'primary-only' | 'secondary-only';
  readonly to: string | undefined;
  readonly allow_restart: boolean;
}

function requestOf(options: EvacuateOptions): EvacuationRequest {
  const { primaryOnly, newSecondary, to } = options;
  const secondaryOnly = options.secondaryOnly || newSecondary !== undefined;
  if (primaryOnly && secondaryOnly)
    throw usageError(
      '--primary-only cannot be combined with --secondary-only or --new-secondary',
      'omit them to move both kinds; use --to NODE to choose the target',
    );
  if (newSecondary !== undefined && to !== undefined && newSecondary !== to)
    throw usageError('--new-secondary and --to name different nodes', 'give only one of them');
  return {
    mode: primaryOnly ? 'primary-only' : secondaryOnly ? 'secondary-only' : 'all',
    to: to ?? newSecondary,
    allow_restart: options.allowRestart === true,
  };
}

export function evacuateOp(name: string, options: EvacuateOptions): OpInput {
  const { mode, to, allow_restart } = requestOf(options);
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
      ? `node ${node} is drained and accepts no new instances`
      : `node ${node} is not drained and still accepts new instances; to drain it: skein node modify ${node} --drained yes`;
  const status = await submitJobs(session, [[op]], submit);
  const takes_nothing = row.offline === true || row.health === 'lost' || row.health === 'fenced';
  if (status === exit_status.ok && !takes_nothing) session.terminal.err(`${hint}\n`);
  return status;
}

/**
 * With `--dry-run`, shows the plan and resolves with null. Otherwise it asks for confirmation, unless
 * `--force` was given, and resolves with the node's full name.
 */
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
    const { plan, refused, needs_local_disks } = await askPlan(session, name, options);
    if (refused !== null) throw refusalError(refused, name, needs_local_disks);
    await confirm(session, `${lossOf(plan)}${localText(plan)}`, stepCount(plan) === 0);
  }
  return String(node);
}

/** The plan asks the hosts about each guest. */
const plan_timeout_ms = 600_000;

function askPlan(session: Session, node: string, options: EvacuateOptions): Promise<Answer> {
  const { mode, to, allow_restart } = requestOf(options);
  return session.call(
    'evacuation.plan',
    {
      node,
      mode,
      allow_restart,
      ...(to === undefined ? {} : { to }),
      ...(options.localDisks && { local_disks: options.localDisks }),
      ...(options.earlyRelease && { early_release: true }),
    },
    { timeout_ms: plan_timeout_ms },
  );
}

/** Prints the plan. If the evacuation would be refused, it throws the same error as the real command. */
async function dryRunOf(session: Session, name: string, options: EvacuateOptions): Promise<ExitStatus> {
  const answer = await askPlan(session, name, options);
  const { plan, refused, needs_local_disks, effects, space, warnings = [] } = answer;
  if (session.globals.json) session.printJson({ plan, refused, effects, space });
  else if (stepCount(plan) + plan.stuck.length === 0)
    session.print(`node ${plan.node.name}: nothing to move`);
  else session.printLines([...planLines(plan), ...detailLines(answer)]);
  for (const warning of warnings) session.terminal.err(`WARNING: ${warning}\n`);
  if (refused !== null) throw refusalError(refused, name, needs_local_disks);
  return exit_status.ok;
}

/**
 * Builds the error for an evacuation that was refused, with a hint on what to try next.
 * @param needs_local_disks the instances that need the option `--local-disks`. An agent of an earlier release
 * does not send this list, so the text of the refusal is examined instead.
 */
function refusalError(refused: string, node: string, needs_local_disks?: readonly string[]): CliError {
  const is_local = needs_local_disks ? needs_local_disks.length > 0 : blamesLocalDisks(refused);
  const next = is_local
    ? `skein node drain ${node} --local-disks move, or --local-disks stop or skip to leave them there`
    : `skein node evacuate ${node} --dry-run`;
  return new CliError(`nothing was done: ${refused}`, next, exit_status.failure);
}

const move_texts: { readonly [how in Plan['moves'][number]['how']]: string } = {
  migrates: 'live migration',
  restarts: 'shutdown and restart',
  'stays-down': 'stays stopped',
};

const shown = (warning: string | null): string => (warning === null ? '' : ` (${warning})`);

const local_action_texts: { readonly [action in LocalAction]: string } = {
  move: 'moved with its local disks',
  stop: 'stopped until the node is undrained',
  skip: 'stays as it is',
};

const stepCount = ({ moves, copies, local = [] }: Plan): number =>
  moves.length + copies.length + local.length;

const localText = ({ local = [] }: Plan): string =>
  local.length === 0
    ? ''
    : ` Instances with local disks: ${local.map(({ instance, action }) => `${instance.name} (${local_action_texts[action]})`).join(', ')}.`;

function planLines({ moves, copies, stuck, local = [] }: Plan): readonly string[] {
  const columns = ['Instance', 'To', 'How'].map((title) => ({ title, align: 'left' as const }));
  const rows = [
    ...moves.map(({ instance, to, how, warning }) => [
      instance.name,
      to.name,
      `${move_texts[how]}${shown(warning)}`,
    ]),
    ...copies.map(({ instance, to, warning }) => [
      instance.name,
      to.name,
      `new secondary replica${shown(warning)}`,
    ]),
    ...local.map(({ instance, action }) => [instance.name, '-', local_action_texts[action]]),
    ...stuck.map(({ instance, reason }) => [instance.name, '-', `cannot move: ${reason}`]),
  ];
  return formatTable(columns, rows, { headers: true, separator: null });
}

/** Returns what the table leaves open: the way of each instance with local disks, deletions and space. */
function detailLines({ plan: { local = [] }, effects = [], space = [] }: Answer): readonly string[] {
  const with_local_disks = new Set<string | null>(local.map(({ instance }) => instance.name));
  return [
    ...effects
      .filter(({ kind, instance }) => kind === 'delete' || with_local_disks.has(instance))
      .map(({ text }) => `It would ${text}.`),
    ...space.map(({ text }) => `It would need ${text}.`),
  ];
}

function lossOf({ node, moves, copies }: Plan): string {
  const replaced =
    copies.length === 0
      ? ''
      : ` Secondary replicas to re-create, one at a time: ${copies
          .map(({ instance, to, warning }) => `${instance.name} on ${to.name}${shown(warning)}`)
          .join(', ')}. Each instance has only one current replica until the new one is in sync.`;
  if (moves.length === 0) return `No instance will move off node ${node.name}.${replaced}`;
  const all = moves.map(({ instance, to }) => `${instance.name} to ${to.name}`).join(', ');
  const restarted = moves.filter(({ how }) => how === 'restarts').map(({ instance }) => instance.name);
  const count = moves.length === 1 ? '1 instance' : `${moves.length} instances`;
  const stop =
    restarted.length === 0 ? 'None of them is stopped.' : `Shut down and restarted: ${restarted.join(', ')}.`;
  return `This will move ${count} off node ${node.name}: ${all}. ${stop}${replaced}`;
}
