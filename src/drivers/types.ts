/**
 * The types that all drivers share. Each kind of driver has its interface in KIND/types.ts. Drivers take
 * plain parameters and return plain results, and know nothing of Raft, jobs or the connections between nodes.
 * Every external program runs from an argument list with a timeout, and its standard error is included in the
 * error. All operations are idempotent.
 */
import { type ErrorInfo, withInfo } from '../errors/error-info.ts';

/** The error that drivers throw. `hint` suggests what the administrator can try. */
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
  /** Why the driver is not available, and how to fix that. */
  readonly reason: string;
  readonly details: Readonly<Record<string, unknown>>;
}
