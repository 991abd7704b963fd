/**
 * Chooses the runbook for an alert, a finding or an error. That happens when they are shown, so nothing is
 * stored, and a link always names a page of the release that shows it. Pure.
 */

import { runbookFor } from '../errors/advice.ts';
import type { ErrorInfo } from '../errors/error-info.ts';
import type { Reason } from '../errors/reasons.ts';
import { releasedProblemReason } from '../errors/released-messages.ts';

import { type Runbook, runbooks, type Signs } from './runbook-pages.ts';

export { type Runbook, runbooks };

export interface Trouble {
  /** The runbook that the catalogue of problems has chosen. */
  readonly runbook?: Runbook | null | undefined;
  readonly kind?: string | undefined;
  readonly reason?: Reason | undefined;
  readonly fields?: object;
  /** The problem's message. It is used only if the problem has no `reason`. */
  readonly text?: string;
}

/**
 * Returns the runbook for a problem, or null. The machine-readable reason names the cause, so it takes
 * precedence over the kind, which may only name an effect.
 */
export function runbookOf({ kind = '', text = '', reason, fields = {}, runbook }: Trouble): Runbook | null {
  if (runbook !== undefined) return runbook;
  const entries = Object.entries<Signs>(runbooks) as [Runbook, Signs][];
  return (
    runbookFor({ reason: reason ?? releasedProblemReason(kind, text), fields }) ??
    entries.find(([, { kinds }]) => kinds.includes(kind))?.[0] ??
    null
  );
}

/**
 * Describes a failed opcode for `runbookOf`. A mistyped name or parameter is no failure of the operation
 * itself, so it does not select the opcode's runbook.
 *
 * @param code Ganeti's error code.
 */
export function failedOp(op_id: string, code: string, info: ErrorInfo): Trouble {
  return ['unknown_entity', 'wrong_input'].includes(code) ? info : { kind: op_id, ...info };
}

export const manual_path = '/ui/manual/';

/**
 * Returns the link to a runbook.
 *
 * @param manual_url Where a node serves the manual. If it is null, the link is the file of the Debian
 * package.
 */
export function runbookLink(runbook: Runbook, manual_url: string | null): string {
  return manual_url === null
    ? `/usr/share/doc/skein/runbooks/${runbook}.md`
    : `${manual_url}runbooks/${runbook}.html`;
}
