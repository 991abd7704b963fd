/**
 * Checks whether the standby instances of this cluster could start and would work. A standby is the stopped
 * copy of an instance that runs in a paired cluster (site). The same check is used for the site status,
 * before a planned move between the sites (switch), before an emergency takeover (promotion), and before a
 * test boot (rehearsal).
 */

import { startGroups } from '../../../../config/ha/start-order.ts';
import { levelHas } from '../../../../config/levels.ts';
import type { Instance } from '../../../../config/model.ts';
import {
  max_finding_chars,
  max_findings,
  type StandbyCheck,
  type StandbyQuestion,
} from '../../../../config/sites/standby-check.ts';
import { clusterOf, needNode } from '../../../../ops/opcodes/common/lookup.ts';
import { isDifference, notes } from '../../../../ops/opcodes/site/standby/differences.ts';
import { isHostDown } from '../../../../ops/opcodes/site/standby/relocate.ts';
import { type Unmet, unmetRequirements } from '../../../../ops/planning/obstacles.ts';
import { requirementsOf } from '../../../../ops/planning/requirements.ts';
import { sleep } from '../../../../runtime/sleep.ts';
import { redactSecrets } from '../../../../text/redact.ts';
import type { SiteWorld } from '../types.ts';
import { roomOn } from './room.ts';
import type { Inspection } from './types.ts';

export type CheckWorld = Pick<SiteWorld, 'env' | 'state' | 'liveNodes' | 'readBarrier' | 'inspectStandbys'>;

const leader_timeout_ms = 2_000;
const instances_per_turn = 10;

const clip = (text: string): string => redactSecrets(text).slice(0, max_finding_chars).toWellFormed();

async function inspect(
  { state, inspectStandbys }: CheckWorld,
  node: string | null,
  questions: readonly StandbyQuestion[],
  max_age_ms: number,
): Promise<readonly Inspection[]> {
  const stored = (is_unknown: boolean): readonly Inspection[] =>
    questions.map(({ instance, point }) => ({
      obstacles: [],
      warnings: (point !== null && state.get('site_replicas', instance)?.warnings) || [],
      beparams: null,
      is_unknown,
      // Below this feature level the check is not retried, because a node with an earlier release would never
      // answer.
      is_pending: is_unknown && levelHas(clusterOf(state).feature_level, 'the start checks of standbys'),
    }));
  if (inspectStandbys === undefined || (node !== null && isHostDown(state, node))) return stored(false);
  return await inspectStandbys(node, questions, max_age_ms).catch(() => stored(true));
}

/**
 * Adds what the background health checks of the standby's node have found, such as a full run directory or a
 * broken tunnel.
 */
function withProbed(
  { state }: CheckWorld,
  unmet: readonly Unmet[],
  instance: Instance,
  found: Inspection,
): Inspection {
  const reasons = (for_traffic: boolean): readonly string[] =>
    requirementsOf(state, instance)
      .filter(({ type, is_for_traffic = false }) => type === 'probed' && is_for_traffic === for_traffic)
      .flatMap(({ key }) => unmet.filter((one) => one.key === key && one.node === instance.owner.node))
      .map(({ reason }) => reason);
  return {
    ...found,
    obstacles: [...found.obstacles, ...reasons(false)],
    warnings: [...found.warnings, ...reasons(true)],
  };
}

/** Adds the warnings that follow from the replicated state, and that no node's inspection shows. */
function withRecordWarnings({ state }: CheckWorld, uuid: string, found: Inspection): Inspection {
  const replica = state.get('site_replicas', uuid);
  if (replica?.role !== 'standby') return found;
  const warnings = [...found.warnings];
  const store = state.get('backup_targets', state.get('sites', replica.site)?.target ?? '')?.node;
  if (store && isHostDown(state, store))
    warnings.push(
      `no recovery point can arrive or be read, because node ${state.get('nodes', store)?.name ?? store} stores them and is down`,
    );
  if (replica.points.length > 0 && !state.get('instances', uuid))
    warnings.push(`${notes.unchecked}, because it has only recovery points and no standby instance`);
  return { ...found, warnings };
}

function startObstacle(
  { state }: CheckWorld,
  instance: Instance,
  { obstacles, beparams }: Inspection,
  fits: (instance: Instance) => boolean,
): string | null {
  const { uuid, name } = needNode(state, instance.owner.node);
  if (instance.admin_state === 'offline') return 'its standby is marked offline';
  if (isHostDown(state, uuid)) return `node ${name}, which has its standby, is down`;
  if (obstacles.length > 0)
    return `node ${name} cannot start its standby: ${[...new Set(obstacles)].join('; ')}`;
  if (instance.admin_state === 'up' || fits({ ...instance, beparams: beparams ?? instance.beparams }))
    return null;
  return `its standby does not fit on node ${name}`;
}

function toCheck({ warnings, is_unknown, is_pending }: Inspection, obstacle: string | null): StandbyCheck {
  const unknown = `${notes.unchecked}, because its node has not answered in time or runs an earlier release`;
  const all = new Set([...warnings.filter(isDifference), ...(is_unknown ? [unknown] : []), ...warnings]);
  return {
    obstacle: obstacle && clip(obstacle),
    warnings: [...all].slice(0, max_findings).map(clip),
    is_pending,
  };
}

/**
 * Returns one result for each question, in the same order, within a few seconds. The cluster must have a
 * leader.
 * @param max_age_ms A check that has passed within this time is not repeated.
 */
export async function checkStandbys(
  world: CheckWorld,
  questions: readonly StandbyQuestion[],
  max_age_ms: number,
): Promise<StandbyCheck[]> {
  const { state, env } = world;
  await world.readBarrier(leader_timeout_ms, true);
  const live = world.liveNodes();
  const found = new Map<string, Inspection>();
  const by_node = Map.groupBy(
    questions,
    ({ instance }) => state.get('instances', instance)?.owner.node ?? null,
  );
  await Promise.all(
    [...by_node].map(async ([node, its]) => {
      const answers = await inspect(world, node, its, max_age_ms);
      for (const [at, { instance }] of its.entries())
        found.set(instance, withRecordWarnings(world, instance, answers[at]!));
    }),
  );
  const checks = new Map([...found].map(([uuid, one]) => [uuid, toCheck(one, one.obstacles[0] ?? null)]));
  const unmet = unmetRequirements(state, (uuid) => live.get(uuid));
  const starting = questions.flatMap(
    ({ instance, start }) => (start && state.get('instances', instance)) || [],
  );
  let count = 0;
  for (const [node, instances] of Map.groupBy(startGroups(starting).flat(), ({ owner }) => owner.node)) {
    const fits = roomOn(state, live, node);
    for (const instance of instances) {
      // Yield to the event loop regularly, so that checking many standbys does not delay leases and
      // elections.
      if (++count % instances_per_turn === 0) await sleep(env, 0);
      const all = withProbed(world, unmet, instance, found.get(instance.uuid)!);
      checks.set(instance.uuid, toCheck(all, startObstacle(world, instance, all, fits)));
    }
  }
  return questions.map(({ instance }) => checks.get(instance)!);
}
