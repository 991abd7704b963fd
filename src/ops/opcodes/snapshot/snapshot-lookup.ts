/** Finds a snapshot and a node that can read it, and refuses changes that snapshots forbid. */

import type { StateView } from '../../../config/api.ts';
import type { Snapshot } from '../../../config/model.ts';
import {
  damageWarning,
  isOnSharedStorage,
  mayBeDamaged,
  nodesWith,
  snapshotsForbid,
  snapshotsOf,
} from '../../../config/snapshots/snapshots.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { shorten } from '../../params.ts';
import { OpError } from '../../types.ts';
import { warnOfDoubtfulSource } from '../backup/doubt-warning.ts';
import { type InstanceFacts, isLost } from '../common/lookup.ts';

type Named = Pick<InstanceFacts, 'uuid' | 'name'>;

export const nodeName = (state: StateView, uuid: string): string => state.get('nodes', uuid)?.name ?? uuid;

export function isReachable(state: StateView, uuid: string): boolean {
  const node = state.get('nodes', uuid);
  return node !== undefined && !node.offline && !isLost(node);
}

/** @param ref The name or UUID of the snapshot. */
export function needSnapshot(state: StateView, { uuid, name }: Named, ref: string): Snapshot {
  const found = snapshotsOf(state, uuid).find((each) => each.name === ref || each.uuid === ref);
  if (found !== undefined) return found;
  const text = `instance ${name} has no snapshot ${shorten(ref)}; to list its snapshots: skein snapshot list ${name}`;
  throw new OpError('OpPrereqError', text, 'unknown_entity');
}

export function needReadySnapshot(state: StateView, instance: Named, ref: string): Snapshot {
  const found = needSnapshot(state, instance, ref);
  if (found.status === 'ready') return found;
  throw new OpError(
    'OpPrereqError',
    `snapshot ${found.name} of instance ${instance.name} is incomplete`,
    'wrong_state',
  );
}

export async function warnIfDamaged(ctx: RunContext, uuid: string): Promise<void> {
  const snapshot = ctx.state.get('snapshots', uuid);
  if (snapshot && mayBeDamaged(snapshot)) await ctx.log(damageWarning(snapshot.name), 'warning');
  await warnOfDoubtfulSource(ctx, `snapshot ${snapshot?.name}`, snapshot?.doubt);
}

/** Throws an OpError if the instance's snapshots forbid the change. See {@link snapshotsForbid}. */
export function refuseSnapshots(
  state: StateView,
  instance: Named,
  change: string,
  disks?: readonly string[],
): void {
  const problem = snapshotsForbid(state, instance, change, disks);
  if (problem !== null) throw new OpError('OpPrereqError', problem, 'wrong_state');
}

/**
 * Asks the nodes that have a complete copy, `preferred` first, and returns the first one whose volumes are
 * all there.
 * @throws OpError if there is none
 */
export async function findSource(ctx: RunContext, uuid: string, preferred: string): Promise<string> {
  const { name, candidates, away } = await ctx.learn('snapshot-nodes', () => {
    const snapshot = ctx.state.get('snapshots', uuid)!;
    const nodes = isOnSharedStorage(snapshot) ? [preferred] : nodesWith(snapshot, 'complete');
    const ordered = nodes.toSorted((a, b) => Number(b === preferred) - Number(a === preferred));
    return {
      name: snapshot.name,
      candidates: ordered.filter((node) => isReachable(ctx.state, node)),
      away: ordered.filter((node) => !isReachable(ctx.state, node)),
    };
  });
  const problems = away.map((node) => `node ${nodeName(ctx.state, node)} is down or offline`);
  for (const node of candidates) {
    const { missing } = await ctx.step('snapshot-find', node, 'snapshot.find', { snapshot: uuid });
    if (missing === null) return node;
    problems.push(`${missing} is missing or truncated on node ${nodeName(ctx.state, node)}`);
  }
  throw new OpError(
    'OpPrereqError',
    `snapshot ${name} cannot be read: ${problems.join('; ')}`,
    'environment_error',
  );
}
