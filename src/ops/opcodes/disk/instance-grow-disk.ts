/**
 * Grows a disk, whether or not its guest is running. The new size is first recorded in the Raft log. Then
 * each node with a replica grows it, the primary node last, and a running guest is notified. A node that
 * fails midway grows its replica when the disk is next used.
 */

import { dirname } from 'node:path';
import { templateOf, templatesWhere, usesDrbd, usesProviders } from '../../../config/disk-templates.ts';
import { because } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { flag, integer, optional, parser, wrongInput } from '../../params.ts';
import { noCapacity } from '../../planning/no-capacity.ts';
import { admitReservation } from '../../planning/pick-node.ts';
import { obeyPolicy, policySubjectOf, violationsIn } from '../../planning/policy-check.ts';
import { claimPoolSpace } from '../../planning/pool-claims.ts';
import { disksOf, spaceOf } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  clusterOf,
  factsOfAny,
  groupOfNode,
  instance_ref,
  instanceLocks,
  needInstance,
  refOf,
} from '../common/lookup.ts';
import { holdQuotaFor } from '../project/project-limits.ts';
import { checkPrimaryReplicas } from './check-primary.ts';
import { commitMirrorGrowth, skipsEmptySpace } from './empty-space.ts';
import { permitFor } from './secondary-permit.ts';
import { waitForSync } from './secondary-replica.ts';
import { fitGrownDisk, hasWholeExtents } from './whole-volumes.ts';

const parse = parser({
  ...instance_ref,
  disk: integer(0, 15),
  /** The size to add in MiB, or the new size if `absolute` is set. */
  amount: integer(0, Number.MAX_SAFE_INTEGER),
  absolute: optional(flag, false),
  wait_for_sync: optional(flag, true),
  ignore_ipolicy: optional(flag, false),
});

interface GrowParams {
  readonly instance: string;
  readonly disk: number;
  readonly amount: number;
  readonly absolute: boolean;
  readonly wait_for_sync: boolean;
  readonly ignore_ipolicy: boolean;
}

export const instanceGrowDisk: Opcode<GrowParams> = {
  id: 'OP_INSTANCE_GROW_DISK',
  version: 2,
  hooks: instanceHooks('disk-grow', { env: paramEnv({ DISK: 'disk', AMOUNT: 'amount' }) }),
  rights: { kind: 'instance', verb: 'modify', params: ['disk', 'amount', 'absolute', 'wait_for_sync'] },
  parse(input) {
    const { instance_name, instance_uuid, ...rest } = parse(input);
    if (!rest.absolute && rest.amount === 0)
      throw wrongInput('invalid amount 0: a disk must grow by at least 1 MiB');
    return { ...rest, instance: refOf('instance_name', instance_name, instance_uuid) };
  },
  summary: (given) => summary('OP_INSTANCE_GROW_DISK', given.instance),
  locks: (given, state) => instanceLocks(state, given.instance),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const plan = await ctx.learn('plan', () => makePlan(ctx, given));
    const { facts, disk, nodes, ignored, shared } = plan;
    if (ignored) await ctx.log(ignored, 'warning');
    const { uuid, owner } = facts;
    ctx.intend((preview) => {
      const before = disksOf(ctx.state, facts.uuid)[given.disk]!;
      const text = `grow disk ${given.disk} of instance ${facts.name} to ${plan.size} MiB`;
      const needs = spaceOf(ctx.state, nodes, [{ ...before, size: plan.size - before.size }]);
      preview.add({ kind: 'create', instance: facts.name, text, needs });
    });
    if (shared) await checkSharedSpace(ctx, owner.node, shared.directory, shared.more_mib);
    await checkPrimaryReplicas(ctx, uuid);
    const { template, spec } = facts.disks[given.disk]!;
    // The size is recorded before the volume grows, so the nodes are asked first whether it can.
    const size = await fitGrownDisk(ctx, nodes, { template, spec: { ...spec, size: plan.size } });
    const grow = { type: 'disk-grow', time: ctx.wall(), uuid, if_epoch: owner.epoch, disk, size } as const;
    // An external storage provider grows the volume before the new size is recorded. It can refuse, and a
    // disk that is smaller than its recorded size would keep the guest from starting.
    if (usesProviders(facts.disk_template) && !facts.forthcoming) {
      if (size > spec.size) await holdQuotaFor(ctx, uuid, [grow]);
      await ctx.step('extend', owner.node, 'disk.extend', {
        instance: uuid,
        disk: { template, spec: { ...spec, size } },
      });
    }
    const mirror = ctx.state.get('disks', disk)?.mirror;
    // Growing may leave only the primary replica in sync, so check that its node answers. Replicas that are
    // recorded as identical (`even`) grow in the same way and stay in sync, so they need no such check.
    if (mirror !== undefined && mirror.even === undefined && !facts.forthcoming)
      await permitFor(ctx, facts, 'resync');
    if (size > spec.size && plan.skips_empty) await commitMirrorGrowth(ctx, facts, nodes, spec.size, grow);
    else if (size > spec.size) await ctx.commit('grow', [{ ...grow, time: ctx.wall() }]);
    ctx.pointOfNoReturn();
    for (const [at, node] of nodes.entries())
      await ctx.step(`grow-${at}`, node, 'disk.grow', { disk }, { tolerate_lost: true });
    await ctx.log(`disk ${given.disk} of instance ${facts.name} is now ${size} MiB`);
    if (given.wait_for_sync) await waitForSync(ctx, facts);
    return null;
  },
};

async function makePlan(ctx: RunContext, given: GrowParams) {
  const { state } = ctx;
  const facts = factsOfAny(state, given.instance);
  const { name, disk_template } = facts;
  if (!templateOf(disk_template).grow)
    throw new OpError(
      'OpPrereqError',
      `instance ${name} has disk template ${disk_template}, whose disks cannot grow: expected one of ${templatesWhere((each) => templateOf(each).grow).join(', ')}`,
      'wrong_state',
    );
  const growable = facts.disks.filter(({ spec }) => state.get('disks', spec.uuid)?.role === undefined);
  const found = growable[given.disk];
  if (found === undefined)
    throw new OpError(
      'OpPrereqError',
      `instance ${name} has no disk ${given.disk}: expected an index from 0 to ${growable.length - 1}`,
      'wrong_input',
    );
  const before = found.spec.size;
  const size = given.absolute ? given.amount : before + given.amount;
  if (size < before)
    throw new OpError(
      'OpPrereqError',
      `disk ${given.disk} of instance ${name} is ${before} MiB and cannot shrink to ${size} MiB`,
      'wrong_state',
    );
  const mirror = state.get('disks', found.spec.uuid)?.mirror;
  // DRBD would refuse only after the new size is recorded.
  if (usesDrbd(disk_template) && facts.admin_state === 'up' && mirror?.in_sync.length === 1)
    throw new OpError(
      'OpPrereqError',
      `disk ${given.disk} of instance ${name} cannot grow while its replicas are out of sync; wait for the resync, or stop the instance`,
      'wrong_state',
      because('replica-out-of-sync'),
    );
  const second = mirror?.nodes.filter((node) => node !== facts.owner.node);
  const nodes = facts.forthcoming ? [] : [...(second ?? []), facts.owner.node];
  const growth = { ...found.spec, dev_type: disk_template, size: size - before };
  const asks_node = hasWholeExtents(disk_template, found.spec);
  // A node that cannot measure default shared storage may still be able to use it.
  const space = claimPoolSpace(
    ctx,
    nodes,
    [growth],
    (pool) => !asks_node && (pool.is_named || !pool.is_shared || !pool.unusable),
  );
  const instance = needInstance(state, facts.uuid);
  if (facts.forthcoming) {
    const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
    await admitReservation(ctx, instance, disks.with(given.disk, { ...disks[given.disk]!, size }));
  }
  const cluster = clusterOf(state);
  const subject = policySubjectOf(state, cluster, instance);
  const disks_mib = subject.disks_mib.map((mib, at) => (at === given.disk ? size : mib));
  const violations = violationsIn(cluster, groupOfNode(state, facts.owner.node), { ...subject, disks_mib });
  return {
    facts,
    disk: found.spec.uuid,
    size,
    nodes,
    space,
    ...(skipsEmptySpace(state, facts) && { skips_empty: true }),
    shared:
      templateOf(disk_template).pool === 'shared-dir' && !facts.forthcoming
        ? { directory: dirname(String(found.spec.logical_id[1])), more_mib: size - before }
        : null,
    ignored: obeyPolicy(name, violations, given.ignore_ipolicy),
  };
}

/**
 * Asks a node for the free space of a shared directory, which is not part of the nodes' regular reports. A
 * lost node does not prevent the disk from growing.
 */
async function checkSharedSpace(
  ctx: RunContext,
  node: string,
  directory: string,
  more_mib: number,
): Promise<void> {
  const room: { free: number } | null = await ctx.step(
    'room',
    node,
    'node.storage',
    { directory },
    { tolerate_lost: true },
  );
  if (room === null || room.free >= more_mib) return;
  throw noCapacity(
    `${directory} has ${room.free} MiB free for disks, but ${more_mib} MiB are needed`,
    'disk',
  );
}
