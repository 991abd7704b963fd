/**
 * Asks the paired clusters (sites) about their standbys, and finds out whether the standbys here could all
 * start. A standby is the stopped copy of an instance that runs at the other site.
 */

import { isRemoved } from '../../../../config/sites/life.ts';
import type { Site } from '../../../../config/sites/site.ts';
import { within } from '../../../../runtime/within.ts';
import { type CheckWorld, checkStandbys } from '../checks/check-standbys.ts';
import type { SiteHandler, SiteWorld } from '../types.ts';
import { findConflicts, runningInstances, runningMarks } from './conflicts.ts';
import { standbyFactsOf, standbysOf } from './site-status.ts';
import type { SiteSurvey, SiteSurveys } from './status-types.ts';

type World = CheckWorld & Pick<SiteWorld, 'sites'>;

/** This is long enough to notice that a node does not respond, and to ask the next node. */
const answer_timeout_ms = 11_000;
/** Checks that have passed are repeated at this interval, unless a caller asks for newer results. */
const background_age_ms = 300_000;

/** Runs the checks that would be run if all standbys had to take over from the other site now. */
async function checkAll(
  world: World,
  site: string,
  max_age_ms: number,
): Promise<Pick<SiteSurvey, 'obstacles' | 'warnings'>> {
  const questions = standbysOf(world.state, site).map((replica) => ({
    instance: replica.instance,
    start: replica.was_running && !isRemoved(replica),
    point: replica.points.at(-1)?.id ?? null,
  }));
  const checks = await checkStandbys(world, questions, max_age_ms);
  const found = checks.map((check, at) => ({ ...check, uuid: questions[at]!.instance }));
  return {
    obstacles: new Map(found.flatMap(({ uuid, obstacle }) => (obstacle === null ? [] : [[uuid, obstacle]]))),
    warnings: new Map(found.map(({ uuid, warnings }) => [uuid, warnings])),
  };
}

export const answerStatus: SiteHandler<'status'> = async (
  world,
  { name },
  { max_age_ms = background_age_ms },
) => {
  const { obstacles, warnings } = await checkAll(world, name, max_age_ms);
  return {
    running: runningMarks(world),
    standbys: standbysOf(world.state, name).map((replica) =>
      standbyFactsOf(replica, obstacles?.get(replica.instance), warnings?.get(replica.instance)),
    ),
  };
};

async function askPeer(
  world: World,
  { name }: Site,
  max_age_ms: number,
): Promise<Omit<SiteSurvey, 'obstacles'>> {
  const { env, sites } = world;
  const before = runningInstances(world);
  try {
    const { standbys, running = [] } = await within(
      env.after,
      sites.ask(name, 'status', { max_age_ms }),
      answer_timeout_ms,
      `the answer of site ${name}`,
    );
    return { link_error: null, there: standbys, conflicts: findConflicts(world, before, running) };
  } catch (error) {
    return { link_error: (error as Error).message, there: [] };
  }
}

/**
 * Surveys all paired sites. It works without a leader and even if the other sites are unreachable, and never
 * rejects.
 * @param max_age_ms Start checks that have passed within this time are not repeated.
 */
export async function surveySites(world: World, max_age_ms = background_age_ms): Promise<SiteSurveys> {
  const paired = world.state.list('sites').filter(({ cluster_uuid }) => cluster_uuid !== null);
  const surveys = paired.map(async (site) => {
    const [peer, own] = await Promise.all([
      askPeer(world, site, max_age_ms),
      checkAll(world, site.name, max_age_ms).catch((error: Error) => ({
        obstacles: null,
        check_error: error.message,
      })),
    ]);
    return [site.name, { ...peer, ...own }] as const;
  });
  return new Map(await Promise.all(surveys));
}
