/**
 * Attaches a reason (a machine-readable code from reasons.ts) and its fields to an error, and reads them.
 * They are the two properties `reason` and `fields` of any error, of whatever class, and of the plain objects
 * in which errors travel.
 */

import { redactUrls } from '../text/redact.ts';
import { isDiskFull } from './disk-full.ts';
import type { Reason, ReasonFields } from './reasons.ts';

export type ErrorInfo<R extends Reason = Reason> = {
  [Each in R]: { readonly reason: Each; readonly fields: ReasonFields<Each> };
}[R];

/**
 * The maximum length of a string field. It is limited because jobs store the fields, and many of them repeat
 * what a user has typed.
 */
export const max_field_chars = 255;

/**
 * Maps the error codes of the drivers, the Raft log and Ganeti to reasons, for those codes that
 * are specific enough.
 */
const reasons_by_code: ReadonlyMap<unknown, Reason> = new Map<unknown, Reason>([
  ['no-space', 'no-space'],
  ['missing-program', 'missing-program'],
  ['no-quorum', 'no-quorum'],
  ['over-quota', 'quota-exceeded'],
  ['not-found', 'not-found'],
  ['unknown_entity', 'not-found'],
  ['wrong_input', 'invalid-parameter'],
  ['exists', 'already-exists'],
  ['already_exists', 'already-exists'],
]);

function cleanField(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(cleanField);
  return typeof value === 'string' ? redactUrls(value).slice(0, max_field_chars).toWellFormed() : value;
}

/** Returns a reason with its fields. Like messages, the fields have no passwords of URLs. */
export function because<R extends Reason>(reason: R, fields?: ReasonFields<R>): ErrorInfo<R> {
  const cleaned = Object.entries(fields ?? {}).map(([name, value]) => [name, cleanField(value)]);
  return { reason, fields: Object.fromEntries(cleaned) } as ErrorInfo<R>;
}

export const invalidParameter = (parameter: string): ErrorInfo => because('invalid-parameter', { parameter });

/** Returns the reason for a mistake that a zod schema has found. */
export const issueInfo = (issue: {
  readonly path: readonly PropertyKey[];
  readonly message: string;
}): ErrorInfo =>
  because('invalid-parameter', {
    ...(issue.path.length > 0 && { parameter: issue.path.map(String).join('.') }),
    problem: issue.message,
  });

/** Returns the same error, which now has the reason. An undefined `info` changes nothing. */
export const withInfo = <E extends object>(error: E, info: ErrorInfo | undefined): E =>
  Object.assign(error, info);

/** Returns the reason and the fields of anything that was thrown. The reason is `other` if it has none. */
export function infoOf(error: unknown): ErrorInfo {
  const { reason, fields, code, ecode } = Object(error) as Record<string, unknown>;
  // OpenSSL's errors have a `reason` too, but no fields.
  if (typeof reason === 'string' && fields instanceof Object && reason !== 'other')
    return { reason, fields } as ErrorInfo;
  return because(reasons_by_code.get(code ?? ecode) ?? (isDiskFull(error) ? 'no-space' : 'other'));
}

export const hasReason = (error: unknown, reason: Reason): boolean => infoOf(error).reason === reason;

/** Returns the fields if the error has this reason, and otherwise undefined. */
export function fieldsOf<R extends Reason>(error: unknown, reason: R): ReasonFields<R> | undefined {
  const info = infoOf(error);
  return info.reason === reason ? (info.fields as ReasonFields<R>) : undefined;
}

/** A line of a report, such as that of `instance why`. A plain string has no reason. */
export type Remark = string | { readonly text: string; readonly reason: Reason };

export const remarkText = (remark: Remark): string => (typeof remark === 'string' ? remark : remark.text);

export const remarkReason = (remark: Remark): Reason =>
  typeof remark === 'string' ? 'other' : remark.reason;

/** Returns the distinct reasons of a report, without `other`. */
export const reasonsOf = (remarks: readonly Remark[]): readonly Reason[] =>
  [...new Set(remarks.map(remarkReason))].filter((reason) => reason !== 'other');
