/**
 * The verb that runs the operator's hook scripts. Interrupted by a crash of the agent, they run again from
 * the first.
 */
import type { Actions } from '../../base/steps/types.ts';

export const runHooks: Actions['node.hooks'] = async (world, { hook, phase, env }, { signal }) => ({
  scripts: await world.drivers.hooks.run(hook, phase, env, signal),
});
