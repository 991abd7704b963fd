import type { Reason } from '../../../errors/reasons.ts';
import type { Stranded } from '../../../placement/redundancy/stranded.ts';
import type { NodeVerifyReport } from '../../verbs/host-verbs.ts';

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

export interface NodeReport {
  readonly uuid: string;
  readonly name: string;
  readonly report: NodeVerifyReport | null;
  /** Why there is no report. */
  readonly problem: string;
}

/** What a verification has just learnt, and which problems it asks the catalogue for. */
export interface VerifyAsk {
  /** `configuration` and `nodes` are the two halves of `all`, which Ganeti checks in separate jobs. */
  readonly scope: 'all' | 'configuration' | 'nodes';
  /** The answers of the nodes that are to be checked. */
  readonly reports: readonly NodeReport[];
  /** The nodes whose instances would not fit elsewhere, or null if N+1 is not to be checked. */
  readonly stranded: readonly Stranded[] | null;
}

/** One line of a problem in a verification. */
export interface Verdict {
  readonly line: readonly [
    type: Finding[0] | Notice[0],
    code: string,
    object_type: string,
    object_name: string,
    text: string,
  ];
  /** It selects the runbook that the user is pointed to. */
  readonly reason?: Reason;
  /** The ID of its problem, and that of the problem that explains it. They are equal if none does. */
  readonly problem?: string;
  readonly cause?: string;
}
