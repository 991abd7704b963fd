/**
 * Waits until the secondary replicas of an instance's mirrored disks are in sync. It belongs between the
 * opcodes of a job that creates a replica and then moves the instance there, as `hbal -X` submits it, because
 * `replace-disks` ends as soon as the resync has begun.
 *
 * This opcode does not lock the instance, but the other opcodes of its job do, and a repair would wait for
 * that lock. It therefore fails if the resync cannot proceed.
 */
import type { JobCommand } from '../../../config/copies/permitted.ts';
import { usesDiskGate } from '../../../config/disk-templates.ts';
import { because } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { commitIfAny } from '../../engine/optional-steps.ts';
import { parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, diskLocks, instance_ref, needInstance, refOf } from '../common/lookup.ts';
import { creation_conditions, unmetCondition } from '../instance/created-by.ts';
import { awaitSecondCopy, canCopy, resyncObstacle } from './secondary-replica.ts';

const parse = parser({
  ...instance_ref,
  /** The job that has imported the instance. If it is still unused, its first start needs no resync. */
  skein_created_by: creation_conditions.skein_if_created_by,
});
/**
 * How long the resync may be impossible before the opcode fails. This is longer than the limit of
 * `wait_for_sync`, which only warns.
 */
const idle_ms = 30_000;

const outOfSync = (instance: string, why: string): OpError =>
  new OpError('OpExecError', `instance ${instance}: ${why}`, 'wrong_state', because('replica-out-of-sync'));

/**
 * Returns the command that records the replicas of an unused import as identical. They are, because the
 * import has synced the primary replica, and the resync has compared all of it and synced the secondary one.
 * Whoever writes to a disk that is in sync first raises its epoch, which voids the command.
 */
function identicalReplicas(ctx: RunContext, uuid: string, job: number): readonly JobCommand[] {
  const instance = ctx.state.get('instances', uuid);
  if (!instance || !usesDiskGate(instance.disk_template) || unmetCondition(ctx, instance, job, true))
    return [];
  const disks = instance.disks.flatMap((disk) => {
    const mirror = ctx.state.get('disks', disk)?.mirror;
    return mirror?.epoch === 1 && mirror.in_sync.length > 1 ? [{ uuid: disk, if_epoch: 1 }] : [];
  });
  if (disks.length === 0) return [];
  return [{ type: 'mirror-even', time: ctx.wall(), uuid, if_epoch: instance.owner.epoch, disks }];
}

export const instanceAwaitSync: Opcode<{ readonly instance: string; readonly created_by: number | null }> = {
  id: 'OP_INSTANCE_AWAIT_SYNC',
  version: 1,
  rights: 'internal',
  parse(input) {
    const { instance_name, instance_uuid, skein_created_by: created_by } = parse(input);
    return { instance: refOf('instance_name', instance_name, instance_uuid), created_by };
  },
  summary: (given) => summary('OP_INSTANCE_AWAIT_SYNC', given.instance),
  locks: () => [cluster_shared],
  locksLeft: (given, state) => diskLocks(state, given.instance, false),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const { uuid, name } = await ctx.learn('instance', () => {
      const instance = needInstance(ctx.state, given.instance);
      return { uuid: instance.uuid, name: instance.name };
    });
    if (ctx.is_dry) {
      const obstacle = resyncObstacle(ctx, uuid);
      if (obstacle !== null) throw outOfSync(name, obstacle);
      ctx.intend(({ cluster }) => cluster.setInSync(uuid));
      // A dry run does not wait.
      ctx.pointOfNoReturn();
    }
    const behind = await awaitSecondCopy(ctx, 'copy', uuid, () => !canCopy(ctx, uuid), idle_ms);
    if (behind !== null) throw outOfSync(name, behind.text);
    const { created_by } = given;
    if (created_by !== null) await commitIfAny(ctx, 'even', () => identicalReplicas(ctx, uuid, created_by));
    return null;
  },
};
