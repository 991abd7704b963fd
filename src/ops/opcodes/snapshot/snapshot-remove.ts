/**
 * Removes snapshots. Their copies are marked as stale in the configuration, and each node then deletes its
 * own copies. A node that is down does so when it returns.
 */

import { asAsked } from '../../../config/copies/permitted.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, parser } from '../../params.ts';
import { toDelete } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import type { Opcode, OpInput } from '../../types.ts';
import { instance_ref, instanceLocks, needInstance, refOf } from '../common/lookup.ts';
import { awaitDeletion } from './snapshot-copies.ts';
import { needSnapshot } from './snapshot-lookup.ts';

const parse = parser({ ...instance_ref, snapshot_name: name });

export interface SnapshotRef {
  readonly instance: string;
  readonly snapshot: string;
}

export function parseSnapshotRef(input: OpInput): SnapshotRef {
  const { instance_name, instance_uuid, snapshot_name } = parse(input);
  return { instance: refOf('instance_name', instance_name, instance_uuid), snapshot: snapshot_name };
}

/** @param snapshots The UUIDs of the snapshots. */
export async function removeSnapshots(ctx: RunContext, snapshots: readonly string[]): Promise<void> {
  const time = ctx.wall();
  await ctx.commit(
    'snapshot-remove',
    snapshots.map((uuid) => asAsked({ type: 'snapshot-remove', time, uuid })),
  );
  for (const node of await awaitDeletion(ctx, snapshots))
    await ctx.log(
      `node ${node} has not deleted its snapshot volumes yet, and will do so as soon as it can`,
      'warning',
    );
}

export const snapshotRemove: Opcode<SnapshotRef> = {
  id: 'OP_SNAPSHOT_REMOVE',
  version: 1,
  rights: { kind: 'instance', verb: 'modify', params: ['snapshot_name'] },
  parse: parseSnapshotRef,
  summary: (given) => summary('OP_SNAPSHOT_REMOVE', given.instance),
  locks: (given, state) => instanceLocks(state, given.instance),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const uuid = await ctx.learn(
      'snapshot',
      () => needSnapshot(ctx.state, needInstance(ctx.state, given.instance), given.snapshot).uuid,
    );
    ctx.intend((preview) => {
      const { name } = needInstance(ctx.state, given.instance);
      return toDelete(
        name,
        `delete snapshot ${ctx.state.get('snapshots', uuid)?.name} of instance ${name}`,
      )(preview);
    });
    await removeSnapshots(ctx, [uuid]);
    return null;
  },
};
