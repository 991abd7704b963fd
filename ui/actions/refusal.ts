/** Finds the form field that an error from the API is about, by the error's reason and fields. Pure. */
import type { ErrorInfo } from '../../src/errors/error-info.ts';
import type { Reason, ReasonFields } from '../../src/errors/reasons.ts';

export interface Refusal {
  readonly info: ErrorInfo;
  /** What the form shows if the error is about none of its fields. */
  readonly text: string;
  readonly field_text: string;
}

/** An error matches if it has this reason, and if each of these fields has or contains the given value. */
type ReasonMatch = {
  [R in Reason]: {
    readonly reason: R;
    readonly fields?: { readonly [Name in keyof ReasonFields<R>]?: string };
    /** Replaces the text of the error. */
    readonly text?: string;
  };
}[Reason];

/** A string is the name of an invalid parameter, or one part of its path. */
export type ParamMatch = string | ReasonMatch;

export const name_taken: ParamMatch = { reason: 'already-exists' };
export const overPolicy = (limits: string): ParamMatch => ({ reason: 'policy-violated', fields: { limits } });
export const overQuota = (resources: string): ParamMatch => ({
  reason: 'quota-exceeded',
  fields: { resources },
});

/** Matches an invalid parameter, for which the field has a text of its own. */
export const reworded = (parameter: string, text: string): ParamMatch => ({
  reason: 'invalid-parameter',
  fields: { parameter },
  text,
});

function hasValue({ fields }: ErrorInfo, name: string, wanted: string): boolean {
  const value: unknown = Reflect.get(fields, name);
  if (name !== 'parameter' || typeof value !== 'string') return [value].flat().includes(wanted);
  // A released leader names some parameters in words, such as "project name".
  return `.${value.replaceAll(' ', '_')}.`.includes(`.${wanted}.`);
}

/** Returns what the field for this parameter shows, or null if the error is about something else. */
export function fieldError({ info, field_text }: Refusal, param: ParamMatch): string | null {
  const {
    reason,
    fields = {},
    text = field_text,
  }: ReasonMatch = typeof param === 'string'
    ? { reason: 'invalid-parameter', fields: { parameter: param } }
    : param;
  const matches = Object.entries<string>(fields).every(([name, wanted]) => hasValue(info, name, wanted));
  return info.reason === reason && matches ? text : null;
}
