/** Gathers what a plan needs to balance by load: the measurements, and the guests that must not move yet. */

import type { StateView } from '../../config/api.ts';
import { limits } from '../../config/limits.ts';
import type { Instance } from '../../config/model.ts';
import type { ByLoad } from '../../placement/balance/by-load.ts';
import { clusterOf } from '../opcodes/common/lookup.ts';
import type { OpsPorts } from '../types.ts';
import { admissionOf } from './pick-node.ts';

const rest_s = 3_600;

/** Returns the times at which the instance has moved, or may have begun to. */
function moveTimes({ owner, owner_log, last_epoch = 0, mtime }: Instance): readonly number[] {
  // Restarts can push a move out of a full log. That move is no later than the oldest entry.
  const is_full = owner_log.length >= limits.owner_log;
  const times = owner_log
    .filter(({ from, node }, at) => from !== null && (from.node !== node || (is_full && at === 0)))
    .map(({ time }) => time);
  // A failed migration leaves an unused epoch and sets `mtime`, which remain when its job is archived.
  return last_epoch > owner.epoch ? [...times, mtime] : times;
}

/**
 * Returns the UUIDs of the instances that anybody has moved or tried to migrate within the last hour. It
 * reads only the replicated state, so a new leader knows them too.
 */
export function restingInstances(state: StateView, now_s: number): readonly string[] {
  // The absolute value is needed because a former leader's clock may have been ahead by any amount.
  const isRecent = (time_s: number): boolean => Math.abs(now_s - time_s) < rest_s;
  const tried = new Set(
    state
      .list('jobs')
      .filter(({ end_timestamp }) => end_timestamp === null || isRecent(end_timestamp))
      .flatMap(({ ops }) => ops)
      .filter(({ input }) => input.OP_ID === 'OP_INSTANCE_MIGRATE' && !input['dry_run'])
      .map(({ input }) => input['instance_uuid'] ?? input['instance_name']),
  );
  return state
    .list('instances')
    .filter((one) => tried.has(one.uuid) || tried.has(one.name) || moveTimes(one).some(isRecent))
    .map(({ uuid }) => uuid);
}

/** @throws OpError if a node with running instances does not report their load */
export async function loadFacts(
  state: StateView,
  ports: Pick<OpsPorts, 'periodLoads'>,
  now_s: number,
  busy_percent: number,
): Promise<ByLoad> {
  return {
    loads: (await ports.periodLoads?.()) ?? {},
    busy_ratio: busy_percent / 100,
    resting: restingInstances(state, now_s),
    loss: admissionOf(clusterOf(state)).loss,
  };
}
