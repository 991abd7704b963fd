import { because, withInfo } from '../../../errors/error-info.ts';
import type { ActionWorld } from './types.ts';

/**
 * Returns the error for a guest start that `mayStart` has refused. If the node is only waiting for its lease
 * or for the Raft log, the error is marked so that a repeatable job step tries again. Await nothing between
 * `mayStart` and this call.
 */
export function startRefused(world: Pick<ActionWorld, 'isCatchingUp'>, message: string): Error {
  return withInfo(new Error(message), world.isCatchingUp() ? because('catching-up') : undefined);
}
