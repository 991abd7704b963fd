/**
 * The node action that runs the administrator's hook scripts. If a crash of the agent interrupts it, all
 * scripts run again, starting with the first.
 */
import type { Actions } from '../../base/steps/types.ts';

export const runHooks: Actions['node.hooks'] = async (world, { hook, phase, env }, { signal }) => ({
  scripts: await world.drivers.hooks.run(hook, phase, env, signal),
});
