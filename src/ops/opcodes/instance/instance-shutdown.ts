/**
 * Stops an instance. The wish comes first (admin state `down`), so that nobody starts it again meanwhile; it
 * stays even if the guest cannot be stopped now.
 */

import type { Command } from '../../../config/commands.ts';
import { usesDiskGate } from '../../../config/disk-templates.ts';
import { nextEpoch } from '../../../config/instances/apply-instance.ts';
import type { Evidence } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { flag, integer, nullable, oneOf, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  type InstanceFacts,
  instance_ref,
  instanceFacts,
  instanceLocks,
  needInstance,
  refOf,
} from '../common/lookup.ts';
import { commitAdminState, stopGuest } from './instance-steps.ts';

const parse = parser({
  ...instance_ref,
  force: optional(flag, false),
  ignore_offline_nodes: optional(flag, false),
  timeout: optional(integer(0, 86_400), 120),
  no_remember: optional(flag, false),
  admin_state_source: nullable(oneOf('admin', 'user')),
  skein_if_ended: optional(flag, false),
});

interface ShutdownParams {
  readonly instance: string;
  readonly force: boolean;
  readonly ignore_offline_nodes: boolean;
  readonly timeout: number;
  readonly no_remember: boolean;
  readonly admin_state_source: 'admin' | 'user' | null;
  /** It has ended by itself: recorded as down, unless somebody has started it again meanwhile. */
  readonly skein_if_ended: boolean;
}

export const instanceShutdown: Opcode<ShutdownParams> = {
  id: 'OP_INSTANCE_SHUTDOWN',
  version: 2,
  hooks: instanceHooks('instance-stop', { env: paramEnv({ TIMEOUT: 'timeout' }, { timeout: 120 }) }),
  rights: { kind: 'instance', verb: 'power', params: ['timeout', 'no_remember'] },
  parse(input) {
    const { instance_name, instance_uuid, ...rest } = parse(input);
    return { instance: refOf('instance_name', instance_name, instance_uuid), ...rest };
  },
  summary: (given) => summary('OP_INSTANCE_SHUTDOWN', given.instance),
  locks: (given, state) => instanceLocks(state, given.instance),
  async run(ctx: RunContext, given) {
    const facts = await ctx.learn('facts', () => {
      const found = instanceFacts(ctx.state, given.instance);
      if (found.admin_state === 'offline' && !given.force) {
        throw new OpError(
          'OpPrereqError',
          `instance ${found.name} is marked offline and is not running`,
          'wrong_state',
        );
      }
      if (found.node_offline && !given.ignore_offline_nodes) {
        throw new OpError(
          'OpPrereqError',
          `node ${found.node_name} of instance ${found.name} is marked offline`,
          'wrong_state',
        );
      }
      return found;
    });
    ctx.checkCanceled();
    if (given.skein_if_ended && (await runs(ctx, facts))) {
      await ctx.log(`instance ${facts.name} is running again`);
      return null;
    }
    ctx.pointOfNoReturn();
    if (!given.no_remember && facts.admin_state !== 'offline') {
      await commitAdminState(ctx, facts, 'down', given.admin_state_source ?? 'admin');
    }
    if (facts.node_offline) {
      await ctx.log(`node ${facts.node_name} is offline; the instance was only marked as stopped`, 'warning');
      return null;
    }
    if (!(await stopGuest(ctx, facts, given.timeout))) {
      await endWithNode(ctx, facts);
    }
    return null;
  },
};

/** Its node is asked: a report may be older than the job that has just started it. */
async function runs(ctx: RunContext, { owner, uuid, hypervisor }: InstanceFacts): Promise<boolean> {
  const asked = { instance: uuid, hypervisor };
  const said = await ctx.step('runs', owner.node, 'instance.state', asked, { tolerate_lost: true });
  return said?.runs === true;
}

/**
 * A new epoch leaves only the owner's replicas in sync, so the instance could not leave its dead node. No
 * guest runs in that epoch, so these commands, in the same log entry, put the other replicas back.
 */
function keepInSync(ctx: RunContext, uuid: string): readonly Command[] {
  const instance = needInstance(ctx.state, uuid);
  if (!usesDiskGate(instance.disk_template)) return [];
  return instance.disks.flatMap((disk): Command[] => {
    const mirror = ctx.state.get('disks', disk)?.mirror;
    if (mirror === undefined || mirror.even || mirror.in_sync.length < 2) return [];
    const epochs = { if_epoch: nextEpoch(instance), if_disk_epoch: mirror.epoch + 1 };
    return [{ type: 'mirror-in-sync', time: ctx.wall(), uuid, disk, ...epochs }];
  });
}

/**
 * The node is lost: its guests count as stopped, but one that its keeper froze would be resumed when the node
 * comes back and finds it still its own. Under a new epoch the node ends it instead. Of an earlier boot
 * nothing is left to be ended.
 */
async function endWithNode(ctx: RunContext, facts: InstanceFacts): Promise<void> {
  const { uuid, owner, node_boot, proof } = await ctx.learn('after-loss', () => {
    const now = instanceFacts(ctx.state, facts.uuid);
    return { ...now, proof: ctx.ports.evidence(now.owner.node) };
  });
  if (owner.boot === node_boot) {
    const text = `node ${facts.node_name} was lost when job ${ctx.job} stopped it`;
    // Of a node that was not seen since a recovery the log takes nothing less.
    const evidence: Evidence =
      proof?.kind === 'word' || proof?.kind === 'power' ? proof : { kind: 'stopped', text };
    const end: Command = {
      type: 'instance-owner',
      time: ctx.wall(),
      uuid,
      if_epoch: owner.epoch,
      node: owner.node,
      boot: node_boot,
      evidence,
    };
    await ctx.commit('end', [end], [], keepInSync(ctx, uuid));
  }
  await ctx.log(
    `node ${facts.node_name} is down; the instance is marked as stopped, and if it is still running there it is killed when the node returns`,
    'warning',
  );
}
