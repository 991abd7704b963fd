/**
 * Looks up the hint, the troubleshooting guide (runbook) and the replacement text for an error. They follow
 * from its reason, which is a stable, machine-readable code in the table of reasons.ts.
 */
import type { Runbook } from '../text/runbook-pages.ts';
import type { ErrorInfo } from './error-info.ts';
import { type Reason, type ReasonRow, reasons } from './reasons.ts';

/** The web interface may stay open during an upgrade, and then gets reasons that it does not know. */
const rowOf = ({ reason }: { readonly reason: Reason }): ReasonRow => reasons[reason] ?? reasons.other;

/** Returns what to try next, or undefined if the reason does not say. */
export const hintFor = (info: ErrorInfo): string | undefined => rowOf(info).hint?.(info.fields);

type Caused = { readonly reason: Reason; readonly fields?: object };

/** Returns the first of an error's causes that has a runbook, or else its own reason. */
export function causeOf({ reason, fields }: Caused): Reason {
  const { causes = [] } = (fields ?? {}) as { readonly causes?: readonly Reason[] };
  return causes.find((cause) => rowOf({ reason: cause }).runbook) ?? reason;
}

export const runbookFor = (error: Caused): Runbook | undefined => rowOf({ reason: causeOf(error) }).runbook;

/**
 * Returns the text that the users of a project (a tenant) get instead of the error's message, or undefined if
 * they may see the message.
 */
export const memberMessageFor = (info: ErrorInfo): string | undefined =>
  rowOf(info).forMembers?.(info.fields);
