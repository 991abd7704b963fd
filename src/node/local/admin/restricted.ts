/** The verb that runs one of the operator's restricted commands. */
import { DriverError } from '../../../drivers/types.ts';
import { sleep } from '../../../runtime/sleep.ts';
import type { Actions } from '../../base/steps/types.ts';

/** Ganeti's: whoever guesses names has to be patient. */
const refusal_delay_ms = 10_000;

export const runRestricted: Actions['node.restricted'] = async (world, { command }, { signal }) => {
  try {
    return { output: await world.drivers.commands.restricted(command, signal) };
  } catch (error) {
    if (error instanceof DriverError && error.code === 'invalid') await sleep(world.env, refusal_delay_ms);
    throw error;
  }
};
