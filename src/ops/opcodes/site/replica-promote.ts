/**
 * Promotes one replicated instance: makes this cluster (site) its primary, where it runs, without involving
 * the other site. The instance continues from a recovery point, which is a backup that the other site has
 * sent. The instance's lock keeps incoming replication from writing to its disks.
 */

import type { StateView } from '../../../config/api.ts';
import type { RecoveryPoint, SiteReplica } from '../../../config/sites/replica.ts';
import { hasOwnDisks } from '../../../config/sites/roles.ts';
import { infoOf } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, name, nullable, number, optional, parser, shorten } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { warnOfDoubtfulSource } from '../backup/doubt-warning.ts';
import { bringToPoint, claimAgain, standbyLocks } from './bring-to-point.ts';
import { wrongState } from './chosen.ts';

export const promotion_params = {
  point: nullable(name),
  /** Chooses the newest point that is not later than this time. */
  before: nullable(number(0, 1e11)),
  start: optional(flag, true),
};

const parse = parser({ instance_name: name, instance_uuid: name, ...promotion_params });

type Given = ReturnType<typeof parse>;

export interface ChosenPoint extends Pick<RecoveryPoint, 'id' | 'local'> {
  readonly time: number | null;
}

/** A `point` of null means that the instance continues from its own disks. */
export type PointChoice = { readonly point: ChosenPoint | null } | { readonly problem: string };

export function choosePoint(
  replica: SiteReplica,
  { point, before }: Pick<Given, 'point' | 'before'>,
): PointChoice {
  if (hasOwnDisks(replica))
    return point === null && before === null
      ? { point: null }
      : { problem: 'its disks have writes that no recovery point has; promote it without choosing a point' };
  // The list of points is empty after the storage for the site's recovery points was changed, but the disks
  // still hold the point that was last written to them (`applied`).
  const { applied, points } = replica;
  const known = points.length === 0 && applied !== null ? [{ id: applied, time: null }] : points;
  const found = known.findLast(
    ({ id, time }) => id === (point ?? id) && (before === null || (time !== null && time <= before)),
  );
  if (found !== undefined) return { point: found };
  if (point !== null) return { problem: `it has no recovery point ${shorten(point)}` };
  return {
    problem:
      before === null ? 'it has no recovery point yet' : 'it has no recovery point from before that time',
  };
}

function planPromotion(state: StateView, given: Given): { point: ChosenPoint | null; start: boolean } {
  const replica = state.get('site_replicas', given.instance_uuid);
  if (replica === undefined) throw wrongState(`instance ${given.instance_name} is not replicated`);
  if (replica.role === 'primary')
    throw wrongState(`this site is already the primary of instance ${given.instance_name}`);
  const choice = choosePoint(replica, given);
  if ('problem' in choice) throw wrongState(choice.problem);
  return { point: choice.point, start: given.start && replica.was_running };
}

/**
 * Adds a hint to the error: the point that the disks already hold can still be promoted, because it needs
 * neither the backup target nor new settings.
 */
function withAlternative(state: StateView, given: Given, wanted: string, error: unknown): unknown {
  const replica = state.get('site_replicas', given.instance_uuid);
  if (!(error instanceof OpError) || !replica?.applied || replica.applied === wanted) return error;
  const command = `skein site promote ${replica.site} ${given.instance_name} --point ${replica.applied}`;
  return new OpError(
    error.kind,
    `${error.message}; to use the point that its disks already have, run ${command}`,
    error.ecode,
    infoOf(error),
  );
}

/** Its result is the recovery point, or null if the instance has kept its own disks. */
export const replicaPromote: Opcode<Given> = {
  id: 'OP_REPLICA_PROMOTE',
  version: 1,
  rights: 'internal',
  parse,
  summary: ({ instance_name }) => summary('OP_REPLICA_PROMOTE', instance_name),
  locks: ({ instance_uuid }, state) => standbyLocks(state, instance_uuid),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const instance = given.instance_uuid;
    const { point, start } = await ctx.learn('point', () => planPromotion(ctx.state, given));
    const stored = ctx.state.get('site_replicas', instance)?.points.find(({ id }) => id === point?.id);
    await warnOfDoubtfulSource(ctx, `recovery point ${point?.id}`, stored?.doubt);
    if (point !== null && point.time !== null) {
      await bringToPoint(ctx, instance, point.id).catch((error: unknown) => {
        throw withAlternative(ctx.state, given, point.id, error);
      });
      await claimAgain(ctx, instance, point.id);
    }
    await ctx.commit('promote', [
      { type: 'replica-promote', time: ctx.wall(), instance, point: point?.id ?? null, start },
    ]);
    ctx.pointOfNoReturn();
    return point;
  },
};
