/**
 * The error with which the functions that apply commands refuse a command. It is only thrown inside
 * `config/`. `State.apply` turns it into a result, so it never reaches a caller.
 */
import { type ErrorInfo, hasReason, infoOf, withInfo } from '../../errors/error-info.ts';

/** Why a command changed nothing. The codes follow Ganeti's error classes where it has one. */
export interface Refusal {
  readonly code:
    | 'not-found'
    | 'exists'
    | 'stale'
    | 'in-use'
    | 'invalid'
    | 'denied'
    | 'full'
    | 'over-quota'
    | 'no-cluster';
  readonly message: string;
  /**
   * A machine-readable cause and its details. They are only set if a client needs to react to this particular
   * refusal.
   */
  readonly reason?: ErrorInfo['reason'];
  readonly fields?: ErrorInfo['fields'];
}

export class Refused extends Error {
  readonly refusal: Refusal;
  constructor(refusal: Refusal) {
    super(refusal.message);
    this.name = 'Refused';
    this.refusal = refusal;
    withInfo(this, infoOf(refusal));
  }
}

/** Refuses the command as a whole: nothing of it takes effect. */
export function refuse(code: Refusal['code'], message: string, info?: ErrorInfo): never {
  throw new Refused({ code, message, ...info });
}

/** Formats a value for an error message, on one line and with at most 80 characters. */
export function shown(value: unknown): string {
  if (value === undefined) return 'nothing';
  const text = typeof value === 'string' ? JSON.stringify(value) : (JSON.stringify(value) ?? String(value));
  return text.length > 80 ? `${text.slice(0, 77)}...` : text;
}

/** Runs a parser, and refuses with its message if it throws a `RangeError`. */
export function refuseRangeError<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    if (error instanceof RangeError)
      refuse('invalid', error.message, hasReason(error, 'other') ? undefined : infoOf(error));
    throw error;
  }
}
