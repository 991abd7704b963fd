/**
 * Compares the maintenance plan that the user was shown with the jobs that its run has actually submitted.
 */

import { batchOutcome, loggedBatches, rebootedNodes } from '../../src/errors/released-messages.ts';
import type { PlanStep, StepKind } from '../../src/node/services/api/plan-types.ts';
import type { Op } from '../actions/action.ts';

export interface ChildJob {
  readonly id: number;
  readonly status: string;
  readonly ops: readonly Op[];
}

export interface Run {
  /** Oldest first. */
  readonly children: readonly ChildJob[];
  /** The log lines of the job that runs the plan. */
  readonly log: readonly string[];
  readonly status: string;
}

export interface FollowedStep {
  readonly step: PlanStep;
  /** The status of a job, or `planned` or `skipped`. */
  readonly status: string;
  readonly job: number | null;
  /** How the run differs from the plan; null if it does not. */
  readonly change: string | null;
}

const kinds: Readonly<Record<string, StepKind>> = {
  OP_INSTANCE_MIGRATE: 'migrate',
  OP_INSTANCE_FAILOVER: 'failover',
  OP_INSTANCE_MOVE: 'copy',
  OP_INSTANCE_REPLACE_DISKS: 'replace-secondary',
  OP_INSTANCE_SHUTDOWN: 'stop',
  OP_INSTANCE_STARTUP: 'start',
};
const moves: readonly StepKind[] = ['migrate', 'failover', 'reassign', 'copy'];

const textOf = (value: unknown): string | null => (typeof value === 'string' ? value : null);

function stepOf(op: Op): PlanStep {
  return {
    kind: kinds[op.OP_ID] ?? (op['drained'] ? 'drain' : 'undrain'),
    instance: textOf(op['instance_name']),
    node: textOf(op['node_name']) ?? '',
    to: textOf(op['target_node'] ?? op['remote_node']),
    batch: 1,
    note: null,
  };
}

/** Steps with the same subject are attempts at the same thing, whatever their targets are. */
const subjectOf = ({ kind, instance, node }: PlanStep): string =>
  `${moves.includes(kind) ? 'move' : kind} ${instance ?? node}`;

function changeOf(planned: PlanStep, actual: PlanStep): string | null {
  // The job of a drain chooses where and how a guest with local disks moves.
  if (planned.kind === 'copy' && planned.to === null) return null;
  if (planned.to !== actual.to) return `It goes to ${actual.to ?? 'another node'} instead.`;
  if (planned.kind === 'migrate' && actual.kind !== 'migrate') return 'It fails over instead of migrating.';
  return planned.kind !== 'migrate' && actual.kind === 'migrate' ? 'It migrates instead.' : null;
}

/** A reboot is not a job of its own, so the log says how far it is. */
function rebootStatus({ node, batch }: PlanStep, rows: readonly FollowedStep[], { log }: Run): string {
  if (!log.some((line) => rebootedNodes(line).includes(node))) return 'planned';
  const is_back = rows.some(
    ({ step, job }) => step.batch === batch && step.kind === 'undrain' && job !== null,
  );
  return batchOutcome(log, batch) ?? (is_back ? 'success' : 'running');
}

/**
 * Returns each step with its current status.
 * @param shown The plan, or null if this browser has not shown it. The result then lists only the steps that
 * have run.
 */
export function followPlan(shown: readonly PlanStep[] | null, run: Run): FollowedStep[] {
  const rows: FollowedStep[] = (shown ?? []).map((step) => ({
    step,
    status: 'planned',
    job: null,
    change: null,
  }));
  for (const { id, status, ops } of run.children) {
    const actual = stepOf(ops.find(({ OP_ID }) => OP_ID in kinds) ?? ops[0]!);
    // A step that has failed is tried again by a new job.
    const at = rows.findIndex(
      (row) => subjectOf(row.step) === subjectOf(actual) && ['planned', 'error'].includes(row.status),
    );
    const planned = shown?.[at];
    const change =
      shown === null ? null : planned ? changeOf(planned, actual) : 'This step was not in the plan.';
    rows[at === -1 ? rows.length : at] = { step: planned ?? actual, status, job: id, change };
  }
  const finished = ['success', 'error', 'canceled'].includes(run.status);
  return rows.map((row) => {
    const status = row.step.kind === 'reboot' ? rebootStatus(row.step, rows, run) : row.status;
    if (status !== 'planned' || !finished) return { ...row, status };
    // Skipping a drain or an undrain is not reported as a change, because the plan lists one even if the node
    // is already in that state.
    const is_change = run.status === 'success' && !['drain', 'undrain'].includes(row.step.kind);
    return { ...row, status: 'skipped', change: is_change ? 'This step was no longer needed.' : null };
  });
}

/** Whether a rolling reboot has formed other batches than the plan. Its first log line lists them. */
export function batchesChanged(shown: readonly PlanStep[], { log }: Run): boolean {
  const actual = loggedBatches(log);
  const batches = Map.groupBy(
    shown.filter(({ kind }) => kind === 'reboot'),
    ({ batch }) => batch,
  );
  const planned = [...batches.values()].map((steps) => steps.map(({ node }) => node));
  return actual !== undefined && JSON.stringify(actual) !== JSON.stringify(planned);
}

/**
 * Whether two plans have the same steps. Targets and notes are not compared, because they change with each
 * report of free memory. A drain keeps the targets that were shown, and a rolling reboot chooses them again
 * for each batch anyway.
 */
export function isSamePlan(first: readonly PlanStep[], second: readonly PlanStep[]): boolean {
  const key = (steps: readonly PlanStep[]) =>
    JSON.stringify(steps.map((step) => [step.batch, step.kind, step.instance ?? step.node]));
  return key(first) === key(second);
}
