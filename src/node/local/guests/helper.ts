/**
 * Runs a helper guest, which is an instance that is booted from another image for the duration of one job
 * step. If the helper outlives its step because the agent crashed, it is stopped by the step's undo action,
 * or when the job has ended (leftovers.ts).
 */

import { sleep } from '../../../runtime/sleep.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import { type Actions, instanceOf } from '../../base/steps/types.ts';
import { deactivateInstance } from './disk-activation.ts';
import { installByHelper } from './helper-install.ts';
import { bootInstance, stateOfInstance } from './instance.ts';

const poll_interval_ms = 1_000;
/**
 * The time that the helper of a canceled step gets to unmount its file systems. It is shorter than the time
 * that an undo waits for the running action to end.
 */
const canceled_shutdown_ms = 10_000;

/**
 * After a restart of the agent, this action finds the running helper or starts it again, and the timeout
 * starts from zero.
 */
export const runHelper: Actions['helper.run'] = async (world, args, ctx) => {
  const { instance, epoch, helper, shutdown_ms, install } = args;
  if (install !== undefined) {
    await installByHelper(world, { ...args, install }, ctx);
    return { in_time: true };
  }
  const { name, hypervisor } = instanceOf(world, instance);
  await bootInstance(world, { instance, epoch, hvparams: {}, paused: false }, helper);
  // When the helper powers off, that must not count as a shutdown by the instance's user.
  world.stopping(instance);
  const end_ms = world.env.now_ms() + args.timeout_ms;
  const runs = async () => (await stateOfInstance(world, { instance, hypervisor }, ctx)).runs;
  while (!ctx.signal.aborted && world.env.now_ms() < end_ms && (await runs()))
    await sleep(world.env, poll_interval_ms);
  const in_time = !(await runs());
  const grace_ms = ctx.signal.aborted ? Math.min(shutdown_ms, canceled_shutdown_ms) : shutdown_ms;
  await hypervisorOf(world.drivers, hypervisor).endHelper?.(name, helper.id, grace_ms);
  await deactivateInstance(world, instance);
  if (ctx.signal.aborted) throw new Error('the helper VM was stopped');
  return { in_time };
};

/** Stops the helper with this ID. Any other guest with the same name is not touched. */
export const endHelper: Actions['helper.end'] = async (world, { name, hypervisor, id }) => {
  await hypervisorOf(world.drivers, hypervisor).endHelper?.(name, id, 0);
  return null;
};
