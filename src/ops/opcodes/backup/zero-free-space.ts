/**
 * Zeroes the free space of an instance's disks before an export, by booting the instance once from the
 * cluster's `zeroing_image`. This helper guest runs with the instance's own epoch (ownership counter) and
 * high-availability setting, so fencing and mirrored disks treat it like any other start.
 */
import { hypervisorHas, hypervisorsWith } from '../../../config/hypervisors/index.ts';
import { fillHvParams } from '../../../config/params.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, integer, nullable, optional, type Param, wrongInput } from '../../params.ts';
import { admitStart } from '../../planning/pick-node.ts';
import { OpError } from '../../types.ts';
import { clusterOf, guardWouldChange, type InstanceFacts, needInstance } from '../common/lookup.ts';
import { ownForStart } from '../instance/instance-steps.ts';
import { checkHelperImage } from '../instance/os-image.ts';

const default_fixed_s = 300;
const default_per_mib_s = 0.05;

const perMib: Param<number> = {
  expected: 'a number of seconds from 0 to 60',
  required: true,
  read: (value) => (typeof value === 'number' && value >= 0 && value <= 60 ? value : undefined),
};

/** The parameters of OP_BACKUP_EXPORT that control zeroing. */
export const zeroing_params = {
  zero_free_space: optional(flag, false),
  zeroing_timeout_fixed: nullable(integer(0, 86_400)),
  zeroing_timeout_per_mib: nullable(perMib),
};

/** The timeouts are in seconds. */
export interface Zeroing {
  readonly zero_free_space: boolean;
  readonly zeroing_timeout_fixed: number | null;
  readonly zeroing_timeout_per_mib: number | null;
}

/** @throws OpError for combinations of parameters that Ganeti rejects too. */
export function checkZeroing(given: Zeroing & { shutdown: boolean; compress: boolean }): void {
  if (given.zero_free_space && !(given.shutdown && given.compress))
    throw wrongInput('zero_free_space needs both shutdown and compress');
  if (!given.zero_free_space && (given.zeroing_timeout_fixed ?? given.zeroing_timeout_per_mib) !== null)
    throw wrongInput('a zeroing timeout is valid only with zero_free_space');
}

interface ZeroingPlan {
  readonly image: string;
  readonly timeout_ms: number;
  readonly guard_changes: boolean;
}

/**
 * Plans the zeroing. Call it inside `ctx.learn`, before the guest is stopped.
 * @throws OpError if the helper guest cannot be started.
 */
export async function planZeroing(
  ctx: RunContext,
  facts: InstanceFacts,
  given: Zeroing,
): Promise<ZeroingPlan> {
  const { uuid, name, hypervisor, admin_state } = facts;
  const image = clusterOf(ctx.state).zeroing_image;
  if (!image)
    throw wrongInput('the cluster has no zeroing image; set one with gnt-cluster modify --zeroing-image');
  if (!hypervisorHas(hypervisor, 'helper'))
    throw wrongInput(
      `instance ${name} uses hypervisor ${hypervisor}, but zeroing free space needs ${hypervisorsWith('helper')}`,
    );
  if (admin_state === 'offline')
    throw new OpError(
      'OpPrereqError',
      `instance ${name} is marked offline, so its free space cannot be zeroed`,
      'wrong_state',
    );
  const instance = needInstance(ctx.state, uuid);
  checkHelperImage('zeroing_image', image, name, fillHvParams(clusterOf(ctx.state), instance));
  if (admin_state === 'down') await admitStart(ctx, instance);
  const size_mib = instance.disks.reduce((sum, disk) => sum + ctx.state.get('disks', disk)!.size, 0);
  const timeout_s =
    (given.zeroing_timeout_fixed ?? default_fixed_s) +
    (given.zeroing_timeout_per_mib ?? default_per_mib_s) * size_mib;
  const guard_changes = admin_state === 'down' && guardWouldChange(ctx.state, uuid, ctx.wall());
  return { image, timeout_ms: Math.round(timeout_s * 1000), guard_changes };
}

/**
 * Runs the helper guest. The instance's own guest is stopped before and after the call. An instance that is
 * not marked as up may get a new epoch.
 */
export async function zeroFreeSpace(
  ctx: RunContext,
  facts: InstanceFacts,
  { image, timeout_ms, guard_changes }: ZeroingPlan,
  shutdown_s: number,
): Promise<void> {
  const { uuid, name, hypervisor, owner } = facts;
  const epoch = facts.admin_state === 'up' ? owner.epoch : await ownForStart(ctx, facts, guard_changes);
  const id = await ctx.uuid('helper');
  await ctx.log(`zeroing free space of instance ${name} with ${image}, for at most ${timeout_ms / 1000} s`);
  const args = { instance: uuid, epoch, helper: { id, image }, timeout_ms, shutdown_ms: shutdown_s * 1000 };
  const { in_time } = await ctx.step('zero', owner.node, 'helper.run', args, {
    undo: { verb: 'helper.end', args: { name, hypervisor, id } },
  });
  if (!in_time) await ctx.log('the zeroing image did not power off in time and was shut down', 'warning');
}
