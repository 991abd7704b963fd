/**
 * Converts an opcode's failure to Ganeti's wire format, `[class, [message, ecode]]`. Also defines the
 * exceptions that the engine throws through an opcode's stack, which are not failures of the opcode itself.
 */

import type { StateView } from '../../config/api.ts';
import { cluster_key } from '../../config/keys.ts';
import { levelHas } from '../../config/levels.ts';
import { because, type ErrorInfo, fieldsOf, hasReason, infoOf, withInfo } from '../../errors/error-info.ts';
import { OpError } from '../types.ts';

/** The error code is omitted for the errors that have none in Ganeti. */
export type ErrorResult = readonly [string, readonly [string] | readonly [string, string]];

/**
 * The job engine of this term has stopped. The stack must unwind without any further proposal or decision. An
 * opcode must never catch this error.
 */
export class EngineStopped extends Error {
  constructor() {
    super('the job engine of this term has stopped');
    this.name = 'EngineStopped';
  }
}

/** Cancellation was requested and the op has not passed its point of no return. */
export class OpCanceled extends Error {
  constructor() {
    super('job canceled by request');
    this.name = 'OpCanceled';
  }
}

/** The state machine refused a command: it was applied and changed nothing. */
export class CommandRefused extends Error {
  readonly code: string;
  constructor(code: string, message: string, info?: ErrorInfo) {
    super(message);
    this.name = 'CommandRefused';
    this.code = code;
    withInfo(this, info);
  }
}

/** A replay requested a different step than the one that the Raft log records. */
export class ReplayMismatch extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'ReplayMismatch';
  }
}

export interface Failure {
  readonly status: 'error' | 'canceled';
  readonly result: ErrorResult | string;
  /**
   * The machine-readable reason. Undefined for a cancellation, and if the cluster's feature level is too low
   * to store it.
   */
  readonly error?: ErrorInfo;
}

export function failureOf(error: unknown): Failure {
  if (error instanceof OpCanceled) return { status: 'canceled', result: 'Job canceled by request' };
  if (error instanceof OpError)
    return {
      status: 'error',
      result: [error.kind, error.ecode === '' ? [error.message] : [error.message, error.ecode]],
      error: error.ecode === 'insufficient_resources' ? shortageInfo(error) : infoOf(error),
    };
  const message = error instanceof Error ? error.message : String(error);
  return { status: 'error', result: ['OpExecError', [message, 'internal_error']], error: infoOf(error) };
}

/**
 * Returns the reason for an error about insufficient resources. Unless a quota was exceeded, it is always
 * `no-capacity`, so that details of the cluster's capacity can be hidden from the users of a project (a
 * tenant).
 */
function shortageInfo(error: OpError): ErrorInfo {
  if (hasReason(error, 'quota-exceeded')) return infoOf(error);
  return because('no-capacity', fieldsOf(error, 'no-capacity'));
}

/**
 * Returns whether the cluster's feature level (the version of its state) allows storing the machine-readable
 * reasons of errors in jobs, in their steps and in the nodes' journals of steps.
 */
export const storesReasons = (state: Pick<StateView, 'get'>): boolean =>
  levelHas(state.get('cluster', cluster_key)?.feature_level ?? 1, 'the reason of a failed job');

/**
 * Returns the outcome of an opcode for storing. The error's reason is removed if the cluster's feature level
 * cannot store it.
 */
export function storedEnding<E extends Pick<Failure, 'error'>>(
  state: StateView,
  ending: E,
): E | Omit<E, 'error'> {
  const { error: _error, ...without_reason } = ending;
  return storesReasons(state) ? ending : without_reason;
}

const ecode_of_refusal: Readonly<Record<string, OpError['ecode']>> = {
  'not-found': 'unknown_entity',
  exists: 'already_exists',
  stale: 'wrong_state',
  'in-use': 'wrong_state',
  invalid: 'wrong_input',
  denied: 'wrong_state',
  full: 'temp_insufficient_resources',
  'over-quota': 'insufficient_resources',
  'no-cluster': 'wrong_state',
};

/** Converts a refused configuration change to the error that the operator sees. */
export function opErrorOfRefusal(refused: Pick<CommandRefused, 'code' | 'message'>): OpError {
  const ecode = ecode_of_refusal[refused.code] ?? 'internal_error';
  return new OpError('OpPrereqError', refused.message, ecode, infoOf(refused));
}
