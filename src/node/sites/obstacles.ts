/** Tells the other site, around a planned switch, what would keep its instances from running or failing over here. */

import type { Instance } from '../../config/model.ts';
import { clusterOf, isLost, needNode } from '../../ops/opcodes/common/lookup.ts';
import { runsOutOfSync } from '../../ops/opcodes/site/out-of-sync.ts';
import type { Choice } from '../../ops/placement-types.ts';
import { leastMemory } from '../../ops/planning/ballooning.ts';
import { createPlacementViewer, wantedInstance } from '../../ops/planning/placement-view.ts';
import { answerAsk } from '../../placement/answer-ask.ts';
import type { SiteHandler, SiteWorld } from './types.ts';

type World = Pick<SiteWorld, 'state' | 'liveNodes'>;

/** The check of `instance startup`, after the `earlier` instances have started. */
function fits({ state, liveNodes }: World, instance: Instance, earlier: readonly Choice[]): boolean {
  const { node } = instance.owner;
  const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
  const row = {
    ...wantedInstance(clusterOf(state), instance, disks, 'running'),
    memory_mib: leastMemory(state, instance, node),
  };
  const live = liveNodes();
  const view = createPlacementViewer(state).view((uuid) => live.get(uuid), earlier, new Set([node]));
  return answerAsk(view, { type: 'admit', instance: row, node, admission: 'off' }).refused.length === 0;
}

export function startObstacle(world: World, instance: Instance, earlier: readonly Choice[]): string | null {
  const node = needNode(world.state, instance.owner.node);
  if (instance.admin_state === 'offline') return 'its standby is marked offline';
  if (node.offline || isLost(node)) return `node ${node.name}, which has its standby, is down`;
  return fits(world, instance, earlier) ? null : `its standby does not fit on node ${node.name}`;
}

export const obstacles: SiteHandler<'obstacles'> = async (world, site, { instances }) => {
  await world.readBarrier(5_000, true);
  const earlier: Choice[] = [];
  const problems = instances.map(({ instance: uuid, start }) => {
    const replica = world.state.get('site_replicas', uuid);
    const instance = world.state.get('instances', uuid);
    // The transfer creates the standby, or says why it cannot.
    if (replica?.site !== site.name || instance === undefined) return null;
    if (replica.role === 'primary') return 'it is primary there too';
    if (replica.role === 'diverged')
      return 'it has diverged there; run skein site release at that site first';
    if (!start) return null;
    const problem = startObstacle(world, instance, earlier);
    if (problem === null)
      earlier.push({ kind: 'making', job: 0, op: 0, instance: uuid, starts: true, disk_mib: 0 });
    return problem;
  });
  return { problems };
};

export const outOfSync: SiteHandler<'out-of-sync'> = async (world, site, { instances }) => {
  await world.readBarrier(5_000, true);
  const shared = instances.filter((uuid) => world.state.get('site_replicas', uuid)?.site === site.name);
  return { instances: shared.filter((uuid) => runsOutOfSync(world.state, uuid)) };
};
