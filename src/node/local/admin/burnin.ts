/**
 * The node's actions for `skein cluster burnin`, which tests the hosts with temporary guests. The node
 * provides a directory for test backups, and disconnects itself from the other nodes for a while to simulate
 * a failure.
 */
import { otherUse } from '../../../config/burnin/other-use.ts';
import type { Actions } from '../../base/steps/types.ts';

export const burninDirectory: Actions['burnin.directory'] = async ({ drivers }, { run, remove }) => {
  const directories = drivers.burnin_directories;
  if (directories === undefined) throw new Error('this node cannot store the backups of a burn-in');
  if (remove) await directories.remove(run);
  return { location: directories.pathOf(run) };
};

export const disconnectNode: Actions['burnin.disconnect'] = async (world, { run, delay_ms, duration_ms }) => {
  const { env, state, node_uuid, disconnect } = world;
  if (disconnect === undefined) throw new Error('this node cannot disconnect itself');
  env.after(delay_ms, () => {
    const use = otherUse(state, node_uuid, run);
    const refusal = use === null ? disconnect(duration_ms) : `it has ${use}`;
    if (refusal === null) env.log('warn', 'this node has left the mesh for a burn-in', { duration_ms });
    else env.log('warn', 'this node does not leave the mesh for a burn-in', { reason: refusal });
  });
  return null;
};
