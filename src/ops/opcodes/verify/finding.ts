import { reasonsOf } from '../../../errors/error-info.ts';
import type { Reason } from '../../../errors/reasons.ts';

/** One result of `cluster verify`, in Ganeti's form. */
export type Finding = readonly [
  type: 'ERROR' | 'WARNING',
  code: string,
  object_type: string,
  object_name: string,
  text: string,
  /** The index of the finding that explains this one. Undefined if there is none. */
  cause?: number,
];

/**
 * As in Ganeti, a notice is in the job's log but not in its result: it states a choice of the administrator,
 * not a fault.
 */
export type Notice = readonly [
  type: 'NOTICE',
  code: string,
  object_type: string,
  object_name: string,
  text: string,
];

export const isFinding = (one: Finding | Notice): one is Finding => one[0] !== 'NOTICE';

/**
 * The machine-readable reason of each finding. It is kept beside the finding, because Ganeti's form of a
 * finding has no place for one.
 */
const finding_reasons = new WeakMap<Finding | Notice, Reason>();

/**
 * Attaches a machine-readable reason to the finding, and returns the finding. The reason selects the
 * troubleshooting guide that the user is pointed to.
 */
export function withReason(reason: Reason, finding: Finding): Finding {
  finding_reasons.set(finding, reason);
  return finding;
}

/** Returns the distinct reasons of these findings, without `other`. */
export const findingReasons = (findings: readonly (Finding | Notice)[]): readonly Reason[] =>
  reasonsOf(
    findings.map((finding) => ({ text: finding[4], reason: finding_reasons.get(finding) ?? 'other' })),
  );
