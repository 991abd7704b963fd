/** Names the commands that take an instance to a node, for the refusals of those that cannot. */

import type { StateView } from '../../config/api.ts';
import { disksOf } from '../../config/copies/survivors.ts';
import { lacksReplicaOn, newReplicaObstacle } from '../../config/disks/new-replica.ts';
import { nodesInSync } from '../../config/ha/protected.ts';
import type { Instance, Node } from '../../config/model.ts';
import { fillBeParams } from '../../config/params.ts';
import { clusterOf, isLost, needNode } from '../opcodes/common/lookup.ts';
import { canMigrate } from './can-migrate.ts';

type Named = Pick<Node, 'uuid' | 'name'>;

function migratesLive(state: StateView, instance: Instance): boolean {
  const cluster = clusterOf(state);
  return (
    instance.admin_state === 'up' &&
    canMigrate(cluster, instance) &&
    !fillBeParams(cluster, instance).always_failover &&
    !isLost(needNode(state, instance.owner.node))
  );
}

function moveCommand(state: StateView, instance: Instance, node: Named): string {
  return `skein instance ${migratesLive(state, instance) ? 'migrate' : 'failover'} -n ${node.name} ${instance.name}`;
}

function afterResync(state: StateView, instance: Instance, node: Named): string {
  return `wait until skein instance list -o name,mirror shows "in sync", and then run: ${moveCommand(state, instance, node)}`;
}

/** The way that always exists. The instance cannot fail over until the new replica is in sync. */
export function wayByReplacement(state: StateView, instance: Instance, node: Named): string {
  return `move its secondary replica with skein instance replace-disks -n ${node.name} ${instance.name} (it cannot fail over during that copy), ${afterResync(state, instance, node)}`;
}

/** Returns an instruction that can follow a semicolon. The disks must be shared or replicated. */
export function wayToNode(state: StateView, instance: Instance, node: Named): string {
  const in_sync = nodesInSync(disksOf(state, instance));
  if (in_sync === null || in_sync.has(node.uuid)) return `run: ${moveCommand(state, instance, node)}`;
  const { name, owner } = instance;
  // Nothing can be copied from a primary node that is down, or whose replica has failed.
  if (isLost(needNode(state, owner.node)) || !in_sync.has(owner.node))
    return [...in_sync].some((uuid) => uuid !== owner.node)
      ? `first bring it to its secondary node: skein instance failover ${name}`
      : `see skein instance why ${name}`;
  if (!lacksReplicaOn(state, instance, node.uuid)) return afterResync(state, instance, node);
  if (migratesLive(state, instance) && newReplicaObstacle(state, instance) === null)
    return `to copy them there and migrate it, run: ${moveCommand(state, instance, node)}`;
  return wayByReplacement(state, instance, node);
}
