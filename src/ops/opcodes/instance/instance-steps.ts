/**
 * Steps that several instance opcodes share: renewing the ownership before a start, starting and stopping the
 * guest, and changing the admin state.
 */

import type { JobCommand } from '../../../config/copies/permitted.ts';
import type { AdminState, Evidence, Instance, Owner, Params } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import type { NodeVerbs } from '../../verbs/node-verbs.ts';
import type { InstanceFacts } from '../common/lookup.ts';
import { releaseRetired, releaseUnused } from './retired-devices.ts';

/**
 * Gives the instance a new epoch (the counter of its ownership changes) if it needs one before a start, and
 * returns the current epoch. Ownership is valid for one boot of the node, and whether the guest is HA-managed
 * is fixed for one epoch. A new epoch is therefore needed after the node has restarted or given the guest up,
 * or if the HA status changes.
 * @param guard_changes Whether the HA status changes. Pass true only for a stopped instance, because a guest
 * of the old epoch is killed.
 */
export async function ownForStart(
  ctx: RunContext,
  facts: InstanceFacts,
  guard_changes: boolean,
): Promise<number> {
  const { owner, node_boot, released } = facts;
  if (owner.boot === node_boot && !guard_changes && released === undefined) return owner.epoch;
  const evidence: Evidence =
    owner.boot === node_boot && released !== undefined
      ? { kind: 'released', text: released }
      : owner.boot === node_boot
        ? {
            kind: 'stopped',
            text: `stopped on node ${facts.node_name}; who guards it changes with this start`,
          }
        : {
            kind: 'boot',
            text: `node ${facts.node_name} is in boot ${node_boot}; the instance was owned in boot ${owner.boot}`,
          };
  const [given] = await ctx.commit('own', [
    {
      type: 'instance-owner',
      time: ctx.wall(),
      uuid: facts.uuid,
      if_epoch: owner.epoch,
      node: owner.node,
      boot: node_boot,
      evidence,
    },
  ]);
  return (given as Owner).epoch;
}

export function setAdminState(
  ctx: RunContext,
  uuid: string,
  admin_state: AdminState,
  source: Instance['admin_state_source'],
): JobCommand {
  return {
    type: 'instance-set',
    time: ctx.wall(),
    uuid,
    if_epoch: null,
    changes: { admin_state, admin_state_source: source },
  };
}

/** Commits an admin state unless the instance already has it. A rollback restores the previous state. */
export async function commitAdminState(
  ctx: RunContext,
  facts: InstanceFacts,
  admin_state: AdminState,
  source: Instance['admin_state_source'] = 'admin',
): Promise<void> {
  if (facts.admin_state === admin_state && facts.admin_state_source === source) return;
  const before = setAdminState(ctx, facts.uuid, facts.admin_state, facts.admin_state_source);
  await ctx.commit(`admin-${admin_state}`, [setAdminState(ctx, facts.uuid, admin_state, source)], [before]);
}

export async function startGuest(
  ctx: RunContext,
  facts: InstanceFacts,
  node: string,
  epoch: number,
  options: { hvparams: Params; beparams?: Params; paused: boolean; undo: boolean },
): Promise<void> {
  const { uuid, name, hypervisor } = facts;
  const { beparams = {}, paused } = options;
  const once = Object.keys(beparams).length === 0 ? {} : { beparams };
  const args = { instance: uuid, epoch, hvparams: { ...options.hvparams }, paused, ...once };
  const cleanup = { verb: 'instance.cleanup', args: { instance: uuid, name, hypervisor } } as const;
  await ctx.step('start', node, 'instance.start', args, options.undo ? { undo: cleanup } : {});
  await releaseUnused(ctx, facts, node);
}

/** Stops the guest. Returns false if the node was lost before it could do that. */
export async function stopGuest(
  ctx: RunContext,
  facts: InstanceFacts,
  timeout_s: number,
  restart_epoch: number | null = null,
  stop_token?: string,
): Promise<boolean> {
  return (await stopStep(ctx, facts, timeout_s, restart_epoch, stop_token ? { stop_token } : {})) !== null;
}

/**
 * Has the instance's node stop the guest, and resolves to the node's answer. Resolves to null if the node was
 * lost instead.
 */
export async function stopStep(
  ctx: RunContext,
  facts: InstanceFacts,
  timeout_s: number,
  restart_epoch: number | null,
  options: Pick<NodeVerbs['instance.stop']['args'], 'stop_token' | 'failover'>,
): Promise<NodeVerbs['instance.stop']['result'] | null> {
  const { uuid, name, hypervisor, owner } = facts;
  const args = {
    instance: uuid,
    name,
    hypervisor,
    timeout_ms: timeout_s * 1000,
    ...options,
  };
  const restart = {
    verb: 'instance.start',
    args: { instance: uuid, epoch: restart_epoch ?? 0, hvparams: {}, paused: false },
  } as const;
  const result: NodeVerbs['instance.stop']['result'] | null = await ctx.step(
    'stop',
    owner.node,
    'instance.stop',
    args,
    {
      tolerate_lost: true,
      ...(restart_epoch === null ? {} : { undo: restart }),
    },
  );
  if (result !== null && facts.running_size)
    await ctx.commit('stopped-size', [{ type: 'running-size-release', time: ctx.wall(), uuid: facts.uuid }]);
  if (result !== null && !result.stuck) await releaseRetired(ctx, facts, 'stopped-');
  return result;
}
