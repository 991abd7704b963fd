/** Lets an opcode make the state's own checks before it changes anything or runs hooks. */

import type { Command } from '../../../config/commands.ts';
import { Refused, refuseRangeError } from '../../../config/store/refused.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { opErrorOfRefusal } from '../../engine/op-result.ts';

/** @throws OpError if the state would refuse the command now */
export function refuseEarly({ state }: RunContext, command: Command): void {
  const foreseen = state.foresee(command);
  if (!foreseen.ok) throw opErrorOfRefusal(foreseen.error);
}

/** Runs a check or a parser of `config`. @throws OpError in place of its refusal or `RangeError` */
export function asOpError<T>(check: () => T): T {
  try {
    return refuseRangeError(check);
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    throw opErrorOfRefusal(error.refusal);
  }
}
