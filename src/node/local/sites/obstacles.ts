/**
 * Answers the checks that a paired cluster (the other site) makes before and after a switch, which is a
 * planned move of its guests to this site. The answers say what would keep those instances from running or
 * failing over here. A standby is this site's stopped copy of such an instance.
 */

import type { SiteReplica } from '../../../config/sites/replica.ts';
import { runsOutOfSync } from '../../../ops/opcodes/site/out-of-sync.ts';
import { notes } from '../../../ops/opcodes/site/standby/differences.ts';
import { checkStandbys } from './checks/check-standbys.ts';
import type { SiteHandler } from './types.ts';

const role_obstacles = {
  primary: 'it is primary there too',
  diverged: 'it has diverged there; run skein site release at that site first',
  standby: null,
};

export const check: SiteHandler<'check'> = async (world, site, { instances, max_age_ms }) => {
  const { state } = world;
  const replicaOf = (uuid: string): SiteReplica | undefined => {
    const replica = state.get('site_replicas', uuid);
    return replica?.site === site.name && state.get('instances', uuid) ? replica : undefined;
  };
  const questions = instances.flatMap((one) => {
    const replica = replicaOf(one.instance);
    return replica?.role === 'standby'
      ? { ...one, point: replica.points.at(-1)?.id ?? null, is_switch: true }
      : [];
  });
  const answers = await checkStandbys(world, questions, max_age_ms);
  const found = new Map(questions.map(({ instance }, at) => [instance, answers[at]!]));
  const checks = instances.map(({ instance }) => {
    const obstacle = role_obstacles[replicaOf(instance)?.role ?? 'standby'];
    if (obstacle !== null) return { obstacle, warnings: [], is_pending: false };
    // A missing standby is only a warning. The transfer of the switch creates the standby, or reports why it
    // cannot.
    const warnings = [`${notes.unchecked}, because it has no standby yet`];
    return found.get(instance) ?? { obstacle, warnings, is_pending: false };
  });
  return { checks };
};

/**
 * The form of `check` that earlier releases call. It reports only obstacles and no warnings, because such a
 * release has no way to accept them.
 */
export const obstacles: SiteHandler<'obstacles'> = async (world, site, { instances }) => {
  const { checks } = await check(world, site, { instances, max_age_ms: 0, verifies: false });
  return { problems: checks.map(({ obstacle }) => obstacle) };
};

export const outOfSync: SiteHandler<'out-of-sync'> = async (world, site, { instances }) => {
  await world.readBarrier(5_000, true);
  const shared = instances.filter((uuid) => world.state.get('site_replicas', uuid)?.site === site.name);
  return { instances: shared.filter((uuid) => runsOutOfSync(world.state, uuid)) };
};
