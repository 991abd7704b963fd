/** `skein ha protect`: shows or runs the server's plan that makes running guests fail over. */

import { setTimeout as sleep } from 'node:timers/promises';
import { hasReason } from '../../../src/errors/error-info.ts';
import { ApiCallError } from '../../../src/node/services/api/api-client.ts';
import type {
  ApiMethods,
  ProtectPlan,
  ProtectStep,
  ProtectVerdict,
} from '../../../src/node/services/api/api-types.ts';
import { parseDuration } from '../../options/sizes.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import { runStep } from './protect-jobs.ts';

export interface ProtectOptions {
  readonly all?: boolean;
  readonly allowRestart?: boolean;
  readonly shutdownTimeout?: string;
  readonly dryRun?: boolean;
  readonly reason?: string;
}

type Request = ApiMethods['ha.protect-plan']['params'];

interface Attempt {
  /** The steps that have succeeded, or in a dry run all that are planned. */
  readonly steps: readonly ProtectStep[];
  readonly failure?: string;
}

interface Outcome extends Pick<ProtectVerdict, 'name' | 'result' | 'reason'> {
  readonly steps: readonly ProtectStep['kind'][];
  readonly details: readonly ProtectStep[];
}

const settle_timeout_s = 20;
/** The plan asks the hosts about each guest. */
const plan_timeout_ms = 600_000;

function askPlan(session: Session, request: Request): Promise<ProtectPlan> {
  return session.call('ha.protect-plan', request, { timeout_ms: plan_timeout_ms }).catch((error: unknown) => {
    if (!hasReason(error, 'unknown-method')) throw error;
    throw new CliError(
      'this node runs an older release, which cannot plan the protection of guests',
      'the same command on that node, or after an upgrade of Skein',
    );
  });
}

/** A host that has just joined needs a moment to get its vote, and a busy node to predict the failovers. */
async function settledPlan(
  session: Session,
  request: Request,
  passing: readonly ProtectVerdict['cause'][],
): Promise<ProtectPlan> {
  const deadline_ms = performance.now() + settle_timeout_s * 1000;
  for (let round = 0; ; round += 1) {
    const plan = await askPlan(session, request);
    if (!plan.guests.some(({ cause }) => passing.includes(cause))) return plan;
    if (performance.now() > deadline_ms) return plan;
    if (round === 0) session.terminal.err(`Waiting up to ${settle_timeout_s} s for all hosts to be ready.\n`);
    await sleep(1_000);
  }
}

const disturbs = ({ migrates, restarts }: ProtectStep): boolean => migrates || restarts;

/**
 * Runs the planned steps of one guest. A step may have taken hours, so the server is asked before each
 * whether it is still the next one.
 */
async function protectGuest(
  session: Session,
  request: Request,
  planned: readonly ProtectStep[],
  options: ProtectOptions,
): Promise<Attempt> {
  const steps: ProtectStep[] = [];
  for (;;) {
    const [next] = (await askPlan(session, request)).steps;
    if (next === undefined || (disturbs(next) && !planned.some(disturbs))) return { steps };
    const done = next.kind === 'sync' ? steps.slice(-1) : steps;
    if (done.some(({ kind }) => kind === next.kind)) return { steps };
    // The nodes of the whole plan leave enough space for the other guests.
    const step = (steps.length === 0 && planned[0]?.kind === next.kind && planned[0]) || next;
    const failure = await runStep(session, step, options);
    if (failure !== null) return { steps, failure };
    steps.push(step);
  }
}

/** A guest that was removed meanwhile, or that the caller may not change, does not stop the others. */
function refusedAttempt(error: unknown): Attempt {
  if (
    !(error instanceof ApiCallError) ||
    ['unavailable', 'no-quorum', 'unknown-outcome'].includes(error.code)
  )
    throw error;
  return { steps: [], failure: error.message };
}

const outcomeOf = ({ name, result, reason }: ProtectVerdict, { steps }: Attempt): Outcome => ({
  name,
  result,
  reason,
  steps: steps.map(({ kind }) => kind),
  details: steps,
});

/** @param now The verdict of a plan that was made after all steps had run. */
function finalVerdict(
  now: ProtectVerdict,
  first: ProtectVerdict | undefined,
  attempt: Attempt,
): ProtectVerdict {
  if (now.cause === 'protected') return { ...now, result: 'protected', reason: '' };
  if (attempt.failure !== undefined) {
    const next = now.restart_helps ? ` To allow a restart: skein ha protect --allow-restart ${now.name}` : '';
    return { ...now, result: 'unprotected', reason: `Error: ${attempt.failure}.${next}` };
  }
  if (now.result !== 'planned') return now;
  return first?.result === 'unprotected' ? first : { ...now, result: 'unprotected' };
}

const stepsOf = ({ steps }: ProtectPlan, name: string): readonly ProtectStep[] =>
  steps.filter(({ instance }) => instance === name);

async function runPlan(
  session: Session,
  request: Request,
  plan: ProtectPlan,
  options: ProtectOptions,
): Promise<readonly Outcome[]> {
  const attempts = new Map<string, Attempt>();
  for (const { name, uuid } of plan.guests) {
    const planned = stepsOf(plan, name);
    if (planned.length === 0) continue;
    const own = { ...request, all: false, instances: [uuid] };
    attempts.set(uuid, await protectGuest(session, own, planned, options).catch(refusedAttempt));
  }
  const after = attempts.size === 0 ? plan : await settledPlan(session, request, ['unknown']);
  const first = new Map(plan.guests.map((guest) => [guest.uuid, guest]));
  return after.guests.map((now) => {
    const attempt = attempts.get(now.uuid) ?? { steps: [] };
    return outcomeOf(finalVerdict(now, first.get(now.uuid), attempt), attempt);
  });
}

function outcomeLine({ name, result, reason, steps }: Outcome, is_dry: boolean): string {
  if (result === 'planned') return `${name} would then be protected.`;
  if (result === 'protected') return `${name} is ${steps.length > 0 ? 'now' : 'already'} protected.`;
  if (result === 'skipped') return `${name} was skipped. ${reason}`;
  return `${name} ${is_dry ? 'would not be' : 'is not'} protected. ${reason}`;
}

const plannedLine = ({ instance, text }: ProtectStep): string =>
  `${instance}: would ${text[0]!.toLowerCase()}${text.slice(1)}`;

export async function protect(
  session: Session,
  instances: readonly string[],
  options: ProtectOptions,
): Promise<ExitStatus> {
  const { all = false, allowRestart: allow_restart = false, dryRun: is_dry = false } = options;
  if (all === instances.length > 0)
    throw usageError('expected either the names of instances or --all', 'skein ha protect --all --dry-run');
  const shutdown_timeout_s = parseDuration(options.shutdownTimeout ?? '2m', '--shutdown-timeout');
  const request = { instances: [...instances], all, allow_restart, shutdown_timeout_s };
  const plan = await settledPlan(session, request, ['quorum', 'unknown']);
  const outcomes = is_dry
    ? plan.guests.map((guest) => outcomeOf(guest, { steps: stepsOf(plan, guest.name) }))
    : await runPlan(session, request, plan, options);
  const lines = outcomes.flatMap((outcome) => [
    ...(is_dry ? outcome.details.map(plannedLine) : []),
    outcomeLine(outcome, is_dry),
  ]);
  if (session.globals.json) session.printJson(outcomes);
  else session.printLines(lines.length > 0 ? lines : ['There are no instances.']);
  if (is_dry) {
    const space = plan.space.map(({ text }) => text);
    if (session.globals.json) for (const text of space) session.terminal.err(`${text}\n`);
    else session.printLines(space);
    session.terminal.err('This was a dry run: nothing was changed.\n');
  }
  return outcomes.some(({ result }) => result === 'unprotected') ? exit_status.failure : exit_status.ok;
}
