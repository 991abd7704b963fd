/** Lets an opcode run the state machine's checks before it changes anything or runs hooks. */

import type { JobCommand } from '../../../config/copies/permitted.ts';
import { Refused, refuseRangeError } from '../../../config/store/refused.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { opErrorOfRefusal } from '../../engine/op-result.ts';

/** @throws OpError if the state machine would refuse the command now. */
export function refuseEarly({ state }: RunContext, command: JobCommand): void {
  const foreseen = state.foresee(command);
  if (!foreseen.ok) throw opErrorOfRefusal(foreseen.error);
}

/**
 * Runs a check or a parser from src/config.
 * @throws OpError instead of the `Refused` or `RangeError` that the check throws.
 */
export function asOpError<T>(check: () => T): T {
  try {
    return refuseRangeError(check);
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    throw opErrorOfRefusal(error.refusal);
  }
}
