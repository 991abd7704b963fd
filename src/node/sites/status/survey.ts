/** Asks the other sites about their standbys, and finds out whether the standbys here could all start. */

import { startGroups } from '../../../config/ha/start-order.ts';
import { isRemoved } from '../../../config/sites/life.ts';
import type { Site } from '../../../config/sites/site.ts';
import type { Choice } from '../../../ops/placement-types.ts';
import { within } from '../../host/within.ts';
import { startObstacle } from '../obstacles.ts';
import type { SiteHandler, SiteWorld } from '../types.ts';
import { findConflicts, runningInstances, runningMarks } from './conflicts.ts';
import { standbyFactsOf, standbysOf } from './site-status.ts';
import type { SiteSurvey, SiteSurveys } from './status-types.ts';

type World = Pick<SiteWorld, 'env' | 'state' | 'sites' | 'liveNodes' | 'readBarrier'>;

const leader_timeout_ms = 2_000;
/** Long enough to notice a silent node and to ask the next one. */
const answer_timeout_ms = 11_000;
const instances_per_turn = 10;

/** Counts the standbys that a promotion would start, in the order in which it would start them. */
async function findObstacles(world: World, site: string): Promise<ReadonlyMap<string, string>> {
  const { state, env } = world;
  await world.readBarrier(leader_timeout_ms, true);
  const wanted = standbysOf(state, site)
    .filter((one) => !isRemoved(one))
    .flatMap(({ instance, was_running }) => (was_running && state.get('instances', instance)) || []);
  const started = new Map<string, readonly Choice[]>();
  const obstacles = new Map<string, string>();
  for (const [at, instance] of startGroups(wanted).flat().entries()) {
    // Many standbys must not hold up leases and elections.
    if ((at + 1) % instances_per_turn === 0) await new Promise<void>((resolve) => env.after(0, resolve));
    const { uuid, owner } = instance;
    const earlier = started.get(owner.node) ?? [];
    const obstacle = startObstacle(world, instance, earlier);
    if (obstacle !== null) obstacles.set(uuid, obstacle);
    else
      started.set(owner.node, [
        ...earlier,
        { kind: 'making', job: 0, op: 0, instance: uuid, starts: true, disk_mib: 0 },
      ]);
  }
  return obstacles;
}

export const answerStatus: SiteHandler<'status'> = async (world, { name }) => {
  const obstacles = await findObstacles(world, name);
  return {
    running: runningMarks(world),
    standbys: standbysOf(world.state, name).map((replica) =>
      standbyFactsOf(replica, obstacles.get(replica.instance)),
    ),
  };
};

async function askPeer(world: World, { name }: Site): Promise<Omit<SiteSurvey, 'obstacles'>> {
  const { env, sites } = world;
  const before = runningInstances(world);
  try {
    const { standbys, running = [] } = await within(
      env.after,
      sites.ask(name, 'status', {}),
      answer_timeout_ms,
      `the answer of site ${name}`,
    );
    return { link_error: null, there: standbys, conflicts: findConflicts(world, before, running) };
  } catch (error) {
    return { link_error: (error as Error).message, there: [] };
  }
}

/** It needs neither a leader nor the other sites, and never rejects. */
export async function surveySites(world: World): Promise<SiteSurveys> {
  const paired = world.state.list('sites').filter(({ cluster_uuid }) => cluster_uuid !== null);
  const surveys = paired.map(async (site) => {
    const [peer, obstacles] = await Promise.all([
      askPeer(world, site),
      findObstacles(world, site.name).catch(() => null),
    ]);
    return [site.name, { ...peer, obstacles }] as const;
  });
  return new Map(await Promise.all(surveys));
}
