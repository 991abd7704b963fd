/**
 * Deletes a detached disk. It is removed from the configuration first, so that a half-deleted disk cannot be
 * attached. Ganeti does not have this opcode.
 */

import { asAsked } from '../../../config/copies/permitted.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, parser } from '../../params.ts';
import { toDelete } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared, isLost, nodeLock } from '../common/lookup.ts';
import { findDetached, needDetached } from './detached-disks.ts';
import { announceRemoval, removeFormer } from './former-disks.ts';
import { placed } from './new-disks.ts';

const parse = parser({ disk: name });

export const diskRemove: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_DISK_REMOVE',
  version: 1,
  rights: 'cluster',
  parse,
  summary: (given) => summary('OP_DISK_REMOVE', given.disk),
  locks(given, state) {
    const node = findDetached(state, given.disk)[0]?.detached?.node;
    const nodes = node ? [node] : state.list('nodes').map(({ uuid }) => uuid);
    return [cluster_shared, ...nodes.map((uuid) => nodeLock(uuid, false))];
  },
  async run(ctx: RunContext, given) {
    const { disk, node } = await ctx.learn('disk', () => {
      const found = needDetached(ctx.state, given.disk);
      const any = ctx.state.list('nodes').find((each) => each.vm_capable && !each.offline && !isLost(each));
      return { disk: found, node: found.detached?.node ?? any?.uuid ?? ctx.ports.leader() };
    });
    const former = placed('', [disk]);
    ctx.intend(toDelete(null, `delete the detached disk ${disk.name ?? disk.uuid} (${disk.size} MiB)`));
    await announceRemoval(ctx, former, [node]);
    await ctx.commit('remove', [
      asAsked({ type: 'disk-remove', time: ctx.wall(), uuid: disk.uuid, if_serial: disk.serial_no }),
    ]);
    ctx.pointOfNoReturn();
    await removeFormer(ctx, former, node, []);
    return null;
  },
};
