/** The node action that runs one of the restricted commands that the administrator has provided. */
import { DriverError } from '../../../drivers/types.ts';
import { sleep } from '../../../runtime/sleep.ts';
import type { Actions } from '../../base/steps/types.ts';

/** As in Ganeti, a refusal is delayed so that guessing the names of commands is slow. */
const refusal_delay_ms = 10_000;

export const runRestricted: Actions['node.restricted'] = async (world, { command }, { signal }) => {
  try {
    return { output: await world.drivers.commands.restricted(command, signal) };
  } catch (error) {
    if (error instanceof DriverError && error.code === 'invalid') await sleep(world.env, refusal_delay_ms);
    throw error;
  }
};
