/**
 * Records that this node is back from a planned shutdown when its service starts again. From feature level 5,
 * a reboot ends the shutdown automatically. A restart of the service does not, because the cluster sees no
 * reboot.
 */

import { type Command, levelHasCommand } from '../../../config/commands.ts';
import { cluster_key } from '../../../config/keys.ts';
import { goesDown } from '../../../ops/planning/going-down.ts';
import { forgetHome } from '../../../ops/planning/home.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { ShutdownActivity } from './deps.ts';

export interface ReturnRecordDeps
  extends Pick<ActionWorld, 'env' | 'state' | 'node_uuid' | 'boot' | 'propose'> {
  readonly activity: ShutdownActivity;
  /** Whether the node has a lease, which means that its state is recent. */
  isCurrent(): boolean;
}

function returnCommands({ env, state, node_uuid, boot }: ReturnRecordDeps): readonly Command[] {
  const time = env.wall_s();
  if (levelHasCommand(state.get('cluster', cluster_key)?.feature_level ?? 1, 'node-returned'))
    return [{ type: 'node-returned', time, uuid: node_uuid, boot }];
  // Below feature level 5, clear `home` (the node that an instance waits for or returns to) of the guests
  // that stayed here. The leader undrains the node only a minute later, and they must not be without failover
  // until then.
  const stopped = state
    .find('instances', `home ${node_uuid}`)
    .filter(({ owner }) => owner.node === node_uuid);
  return forgetHome(
    state,
    stopped.map(({ uuid }) => uuid),
    time,
  );
}

/** Returns the function to call when the lease has changed. It acts once, after the agent's first grant. */
export function createReturnRecord(deps: ReturnRecordDeps): () => void {
  const { env, state, node_uuid, activity } = deps;
  let is_due = true;
  return () => {
    if (activity.running > 0) is_due = false;
    if (!is_due || !deps.isCurrent()) return;
    is_due = false;
    const node = state.get('nodes', node_uuid);
    if (node?.returns === undefined || goesDown(state, node)) return;
    const commands = returnCommands(deps);
    if (commands.length === 0) return;
    deps.propose({ type: 'batch', time: env.wall_s(), commands }).catch((error: Error) => {
      env.log('info', 'cannot record that this node is back; retrying', { error: error.message });
      is_due = true;
    });
  };
}
