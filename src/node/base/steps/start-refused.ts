import { because, withInfo } from '../../../errors/error-info.ts';
import type { ActionWorld } from './types.ts';

/**
 * Returns the error for a refusal of `mayStart`. If the node is only catching up, the error's reason makes a
 * repeatable step try again. Await nothing between `mayStart` and this call.
 */
export function startRefused(world: Pick<ActionWorld, 'isCatchingUp'>, message: string): Error {
  return withInfo(new Error(message), world.isCatchingUp() ? because('catching-up') : undefined);
}
