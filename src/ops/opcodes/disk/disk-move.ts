/**
 * Moves a detached disk to another storage pool. No lock protects such a disk, so the copy replaces it only
 * if it has not been attached in the meantime. Ganeti does not have this opcode.
 */

import { type JobCommand, withoutData } from '../../../config/copies/permitted.ts';
import type { Disk } from '../../../config/model.ts';
import { isOnNode, poolOnNode } from '../../../config/storage/pools.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { opErrorOfRefusal } from '../../engine/op-result.ts';
import { name, parser, wrongInput } from '../../params.ts';
import { claimPoolSpace } from '../../planning/pool-claims.ts';
import { spaceOf } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { findInstance, isLost } from '../common/lookup.ts';
import { planDisks } from '../instance/instance-spec.ts';
import { findDetached, needDetached } from './detached-disks.ts';
import { diskRemove } from './disk-remove.ts';
import { removeFormer } from './former-disks.ts';
import { rate_limit } from './instance-move-disk.ts';
import { asCopy, isInPool, needTargetPool, requestInPool } from './move-plan.ts';
import { type NewDisk, placed } from './new-disks.ts';
import { fitNewDisks } from './whole-volumes.ts';

const parse = parser({ disk: name, pool: name, rate_limit });
type Given = ReturnType<typeof parse>;

/** Takes the place of the instance's name in the path of the copy. */
const home = { uuid: '', name: 'detached', sub_directory: null };

export const diskMove: Opcode<Given> = {
  id: 'OP_DISK_MOVE',
  version: 1,
  rights: 'cluster',
  parse,
  summary: (given) => summary('OP_DISK_MOVE', given.disk),
  locks: diskRemove.locks,
  async run(ctx: RunContext, given) {
    const plan = await ctx.learn('plan', () => planDetachedMove(ctx, given));
    if (plan === null) {
      await ctx.log(`nothing to move: the disk is already in pool ${given.pool}`);
      return null;
    }
    const { disk, node } = plan;
    ctx.intend((preview) => {
      const what = `the detached disk ${disk.name ?? disk.uuid}`;
      const text = `copy ${what} (${disk.size} MiB) to pool ${given.pool}`;
      preview.add({ kind: 'create', instance: null, text, needs: plan.space });
      const frees = spaceOf(ctx.state, [node], [disk]);
      preview.add({ kind: 'delete', instance: null, text: `delete the old copy of ${what}`, frees });
    });
    // The volume may have been extended by hand, and the copy must not lose its end.
    const { size_mib } = await ctx.step('size', node, 'disk.info', { disk: disk.uuid });
    const copies = await fitNewDisks(ctx, node, home.name, [
      { ...plan.copy, size: Math.max(disk.size, size_mib) },
    ]);
    const [from, to] = [placed('', [disk])[0]!, placed(home.name, copies)[0]!];
    const limit = given.rate_limit !== null && { rate_mib_s: given.rate_limit };
    const undo = { verb: 'disk.discard', args: { disks: [to, from] } } as const;
    await ctx.step('make', node, 'disk.make', { instance: '', disk: to, from, ...limit }, { undo });
    await ctx.commit('switch', [switchTo(ctx, disk, copies[0]!)]);
    ctx.pointOfNoReturn();
    await removeFormer(ctx, [from], node, []);
    return null;
  },
};

/** The entry loses nothing, because the host deletes the former volume only with a permit of its own. */
function switchTo(ctx: RunContext, { uuid, serial_no }: Disk, copy: NewDisk): JobCommand {
  return withoutData({ type: 'disk-move', time: ctx.wall(), uuid, if_serial: serial_no, to: asCopy(copy) });
}

export function planDetachedMove(ctx: RunContext, given: Given) {
  const { state } = ctx;
  if (findDetached(state, given.disk).length === 0 && findInstance(state, given.disk))
    throw wrongInput(
      `${given.disk} is an instance; name its disks too: skein disk move ${given.disk} 0 --pool ${given.pool}`,
    );
  const disk = needDetached(state, given.disk);
  const pool = needTargetPool(ctx, given.pool, disk.dev_type);
  const with_both_pools = state
    .list('nodes')
    .filter((each) => each.vm_capable && !each.offline && !isLost(each))
    .find(({ uuid }) => isOnNode(pool, uuid) && isOnNode(poolOnNode(state, disk, uuid) ?? pool, uuid));
  const node = disk.detached?.node ?? with_both_pools?.uuid ?? ctx.ports.leader();
  if (isInPool(ctx, disk, node, pool)) return null;
  const copy = planDisks(state, node, disk.dev_type, home, [requestInPool(disk, pool)], null, () =>
    ctx.draw.uuid(),
  )[0]!;
  const foreseen = state.foresee(switchTo(ctx, disk, copy));
  if (!foreseen.ok) throw opErrorOfRefusal(foreseen.error);
  return { disk, node, copy, space: claimPoolSpace(ctx, [node], [copy]) };
}
