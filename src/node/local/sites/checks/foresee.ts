/**
 * Predicts what a standby instance would look like with the settings of a recovery point. A standby is the
 * stopped copy of an instance of a paired cluster, and a recovery point is a backup of that instance that was
 * received from there. The prediction uses the same code that applies those settings.
 */

import type { Instance } from '../../../../config/model.ts';
import { remembersRemovals } from '../../../../config/sites/removals.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import type { StandbyQuestion } from '../../../../config/sites/standby-check.ts';
import { hasOpenClaims } from '../../../../ops/opcodes/site/standby/claims.ts';
import { isAboutHostParam } from '../../../../ops/opcodes/site/standby/differences.ts';
import { settingChanges } from '../../../../ops/opcodes/site/standby/setting-changes.ts';
import { type Point, standbySettings } from '../../../../ops/opcodes/site/standby/settings.ts';
import type { ActionWorld } from '../../../base/steps/types.ts';

type World = Pick<ActionWorld, 'state' | 'env'>;

export interface Foreseen {
  /**
   * The predicted instance. Undefined if the standby has yet to be created, or if the recovery point cannot
   * be applied to it.
   */
  readonly instance: Instance | undefined;
  readonly warnings: readonly string[];
  readonly obstacle?: string;
}

function withPoint(
  { state, env }: World,
  replica: SiteReplica,
  point: Point,
): Foreseen & { readonly is_outdated?: boolean } {
  const had = state.get('instances', replica.instance);
  const wanted = standbySettings(state, replica, point);
  const { name, hvparams, beparams, osparams, warnings } = wanted;
  if (had === undefined) return { instance: had, warnings };
  const changes = settingChanges({ state, draw: env, wall: env.wall_s }, had, wanted);
  const nics = changes.find((change) => change.type === 'instance-nics')?.nics;
  return {
    instance: { ...had, hvparams, beparams, osparams, nics: nics ?? had.nics },
    warnings,
    is_outdated: nics !== undefined || name !== had.name,
  };
}

/**
 * The warnings are computed again, because the administrator may have corrected the standby since the
 * recovery point was applied to it.
 */
export function foresee(world: World, question: StandbyQuestion, point: Point | Error | undefined): Foreseen {
  const replica = world.state.get('site_replicas', question.instance);
  const instance = world.state.get('instances', question.instance);
  if (replica === undefined || question.point === null) return { instance, warnings: [] };
  const stored = { instance, warnings: replica.warnings ?? [] };
  if (point === undefined) return stored;
  const stays = !question.is_switch && (replica.role === 'primary' || replica.applied === question.point);
  if (point instanceof Error)
    return stays || question.is_switch ? stored : { ...stored, obstacle: point.message };
  try {
    const guest = point.guest && { guest: { ...point.guest, ...question.guest } };
    const next = withPoint(world, replica, { ...point, ...guest });
    const claims_again =
      replica.role === 'standby' && remembersRemovals(world.state) && hasOpenClaims(replica);
    if (!stays || claims_again) return next;
    // If the standby's name or NICs are out of date, keep the stored warnings about them. Such corrections
    // reach the standby only with the next recovery point.
    const remaining = next.is_outdated ? stored.warnings.filter((text) => !isAboutHostParam(text)) : [];
    return { instance, warnings: [...new Set([...next.warnings, ...remaining])] };
  } catch (error) {
    if (stays) return stored;
    const { message } = error as Error;
    // For a switch, which is a planned move of the guest to this cluster, this is only a warning, because the
    // primary instance may have been corrected since. If it has not, the first transfer of the switch fails.
    if (question.is_switch) return { instance: undefined, warnings: [message] };
    return { instance: undefined, warnings: [], obstacle: message };
  }
}
