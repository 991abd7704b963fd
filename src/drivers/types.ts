/**
 * What all drivers share; each kind has its interface in KIND/types.ts. Drivers take plain parameters and
 * return plain results, and know nothing of Raft, jobs or the mesh. Every external program runs from an
 * argument list with a timeout, and its standard error goes into the error. All operations are idempotent.
 */
import { type ErrorInfo, withInfo } from '../errors/error-info.ts';

/** What a driver says when something is wrong. `hint` ends in something to try. */
export class DriverError extends Error {
  readonly code:
    | 'missing-program'
    | 'invalid'
    | 'not-found'
    | 'exists'
    | 'failed'
    | 'timeout'
    | 'no-space'
    | 'unsupported';
  readonly hint: string;
  constructor(code: DriverError['code'], message: string, hint = '', info?: ErrorInfo) {
    super(message);
    this.name = 'DriverError';
    this.code = code;
    this.hint = hint;
    withInfo(this, info);
  }
}

export interface Capabilities {
  readonly available: boolean;
  /** Why not, and what would make it so. */
  readonly reason: string;
  readonly details: Readonly<Record<string, unknown>>;
}
