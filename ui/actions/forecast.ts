/** Sums up the cluster's dry runs of the jobs of an action. Pure. */
import type { DryRunAnswer } from '../../src/ops/engine/dry-run-answer.ts';
import type { Action, Op } from './action.ts';
import type { Refusal } from './refusal.ts';
import { refusalOf } from './refusal-text.ts';

export interface Forecast {
  /** Whether the cluster has accepted every job. */
  readonly is_accepted: boolean;
  /** Why none of the jobs would succeed, or null. */
  readonly refusal: Refusal | null;
  /** What the cluster would do, for an action with one job. */
  readonly plan: readonly string[];
  /** The warnings, and the other refusals of an action that has several jobs. */
  readonly notes: readonly string[];
  /** The node that the cluster would choose for an action with one job. */
  readonly target: string | null;
}

export const no_answer: DryRunAnswer = {
  verdict: 'unknown',
  refusal: null,
  plan: [],
  warnings: [],
  waiting: null,
  target: null,
};

/** By default only the first opcode of a job is checked, because the others depend on what it does. */
export const checksOf = ({ checks, jobs, requests, call }: Action): readonly (readonly Op[])[] =>
  checks ?? (requests || call ? [] : jobs.map((ops) => ops.slice(0, 1)));

/** @param jobs the answers of each job's checks */
export function forecastOf(jobs: readonly (readonly DryRunAnswer[])[], stops_guest = false): Forecast {
  const counts = ({ refusal }: DryRunAnswer): boolean =>
    refusal !== null && !(stops_guest && refusal.reason === 'instance-running');
  const refusals = jobs.flatMap((job) => job.find(counts)?.refusal ?? []).map(refusalOf);
  const refusal = refusals.length === jobs.length ? (refusals[0] ?? null) : null;
  const all = jobs.flat();
  const notes = [
    ...refusals.flatMap(({ text }) => (text === refusal?.text ? [] : text)),
    ...all.flatMap(({ waiting }) => waiting ?? []),
    ...(refusal ? [] : all.flatMap(({ warnings }) => warnings)),
  ];
  return {
    is_accepted: all.length > 0 && all.every(({ verdict }) => verdict === 'accepted'),
    refusal,
    plan: all.length === 1 ? all[0]!.plan : [],
    notes: [...new Set(notes)],
    target: all.length === 1 ? all[0]!.target : null,
  };
}
