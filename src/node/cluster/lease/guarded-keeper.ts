/**
 * Wraps the keeper, the supervisor process that spawns guests, so that the node's lease and its ownership of
 * the instance are checked again at the moment of the spawn. Drivers await many things after the decision to
 * start a guest. An agent that was frozen meanwhile can have a fresh lease, although the instance has moved
 * to another node.
 *
 * Nothing is awaited between the check and the request. The keeper therefore judges the request by a lease
 * that was known at the check, and not by a later one.
 */

import type { ProcessKeeper, ProcessSpec } from '../../../drivers/process/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import { because } from '../../../errors/error-info.ts';

/**
 * @param refusal Returns why the process must not start now, or null. The reasons include a late lease, a
 * Raft log that is not applied yet, an unrecorded watchdog timeout, and an instance that has been reassigned.
 */
export function guardedKeeper(
  keeper: ProcessKeeper,
  refusal: (spec: ProcessSpec) => string | null,
  isCatchingUp: () => boolean,
): ProcessKeeper {
  return {
    spawn: (spec) => {
      const reason = refusal(spec);
      if (reason === null) return keeper.spawn(spec);
      const info = isCatchingUp() ? because('catching-up') : undefined;
      return Promise.reject(new DriverError('failed', `cannot start ${spec.name}: ${reason}`, '', info));
    },
    kill: (name, timeout_ms) => keeper.kill(name, timeout_ms),
    ...(keeper.hold && { hold: keeper.hold.bind(keeper) }),
    list: () => keeper.list(),
    onExit: (handler) => keeper.onExit(handler),
  };
}
