/** Writes a snapshot back to the disks of a stopped instance. All snapshots stay, including later ones. */

import type { Snapshot } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { toDelete } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { diskLocks, type InstanceFacts, instanceFacts } from '../common/lookup.ts';
import { matchDisks } from '../disk/match-disks.ts';
import { overwriteDisks, unwrittenDisks } from '../disk/overwrite.ts';
import { awaitDown, refuseUnlessDown } from '../instance/need-down.ts';
import { findSource, needReadySnapshot, warnIfDamaged } from './snapshot-lookup.ts';
import { parseSnapshotRef, type SnapshotRef } from './snapshot-remove.ts';

/**
 * Returns the UUID of the disk to overwrite for each volume of the snapshot. It is '' if the instance lost
 * that disk while it was the replicated copy of another cluster's instance.
 */
function targetDisks({ name, disks }: InstanceFacts, snapshot: Snapshot): readonly string[] {
  const present = disks.map(({ spec: { uuid, size } }) => ({ uuid, size }));
  const saved = snapshot.volumes.map(({ disk, size }) => ({ uuid: disk, size }));
  const targets = matchDisks(saved, present, { mode: 'partial' }).map((at) => present[at ?? -1]?.uuid ?? '');
  if (targets.some((disk) => disk !== '')) return targets;
  throw new OpError(
    'OpPrereqError',
    `instance ${name} no longer has any disk of snapshot ${snapshot.name}; to get its data: skein instance clone --snapshot ${snapshot.name} ${name} NEW_NAME`,
    'wrong_state',
  );
}

export const snapshotRollback: Opcode<SnapshotRef> = {
  id: 'OP_SNAPSHOT_ROLLBACK',
  version: 1,
  rights: { kind: 'instance', verb: 'modify', params: ['snapshot_name'] },
  parse: parseSnapshotRef,
  summary: (given) => summary('OP_SNAPSHOT_ROLLBACK', given.instance),
  locks: (given, state) => diskLocks(state, given.instance),
  async run(ctx: RunContext, given) {
    const { facts, uuid, name, disks, unwritten } = await ctx.learn('facts', () => {
      const found = instanceFacts(ctx.state, given.instance);
      const snapshot = needReadySnapshot(ctx.state, found, given.snapshot);
      refuseUnlessDown(found);
      const disks = targetDisks(found, snapshot);
      const all = found.disks.map(({ spec }) => spec.uuid);
      return {
        facts: found,
        uuid: snapshot.uuid,
        name: snapshot.name,
        disks,
        ...unwrittenDisks(ctx.state, all, disks),
      };
    });
    ctx.intend(
      toDelete(
        facts.name,
        `overwrite the disks of instance ${facts.name} with snapshot ${name}, and discard the changes made since`,
      ),
    );
    await warnIfDamaged(ctx, uuid);
    await awaitDown(ctx, facts);
    const { node } = facts.owner;
    const from = await findSource(ctx, uuid, node);
    for (const { spec } of facts.disks)
      if (!disks.includes(spec.uuid))
        await ctx.log(`disk ${spec.index} was added after the snapshot and keeps its data`, 'warning');
    for (const [index, disk] of disks.entries())
      if (disk === '')
        await ctx.log(
          `disk ${index} of the snapshot is left out, because the instance no longer has it; a clone of the snapshot has all disks`,
          'warning',
        );
    const restore = () =>
      ctx.step('restore', node, 'snapshot.restore', { snapshot: uuid, from, instance: facts.uuid, disks });
    await overwriteDisks(ctx, facts, `the rollback to snapshot ${name}`, restore, unwritten);
    return null;
  },
};
