/**
 * Stops an instance. The admin state `down` is recorded first, so that nothing restarts the guest in the
 * meantime. The state remains even if the guest cannot be stopped now.
 */

import type { JobCommand } from '../../../config/copies/permitted.ts';
import { usesDiskGate } from '../../../config/disk-templates.ts';
import { nextEpoch } from '../../../config/instances/apply-instance.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Evidence } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { flag, integer, nullable, oneOf, optional, parser } from '../../params.ts';
import { toPower } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  clusterOf,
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
  /**
   * True if the guest has shut down by itself. The instance is then recorded as down, unless it has been
   * started again in the meantime.
   */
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
    const facts = await ctx.learn(
      'facts',
      (): InstanceFacts & { readonly offline_node?: 'answers' | 'silent' } => {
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
        if (
          !found.node_offline ||
          !levelHas(clusterOf(ctx.state).feature_level, 'stopping a guest on an offline node')
        )
          return found;
        return { ...found, offline_node: answers(ctx, found.owner.node) ? 'answers' : 'silent' } as const;
      },
    );
    ctx.checkCanceled();
    if (given.skein_if_ended && (await runs(ctx, facts))) {
      await ctx.log(`instance ${facts.name} is running again`);
      return null;
    }
    ctx.intend(toPower(facts.uuid, 'stop'));
    ctx.pointOfNoReturn();
    if (!given.no_remember && facts.admin_state !== 'offline') {
      await commitAdminState(ctx, facts, 'down', given.admin_state_source ?? 'admin');
    }
    if (facts.node_offline && facts.offline_node === undefined) {
      await ctx.log(`node ${facts.node_name} is offline; the instance was only marked as stopped`, 'warning');
      return null;
    }
    if (facts.offline_node === 'silent' || !(await stopGuest(ctx, facts, given.timeout))) {
      await endWithNode(ctx, facts);
    }
    return null;
  },
};

/** Whether the node has just renewed its lease. A job does not wait for an offline node that has not. */
function answers({ state, ports }: RunContext, node: string): boolean {
  return (ports.live(node)?.age_ms ?? Number.POSITIVE_INFINITY) <= clusterOf(state).ha.lease_ms;
}

/**
 * Asks the node whether the guest runs, because the node's last report may be older than a job that has just
 * started it.
 */
async function runs(ctx: RunContext, { owner, uuid, hypervisor }: InstanceFacts): Promise<boolean> {
  const asked = { instance: uuid, hypervisor };
  const said = await ctx.step('runs', owner.node, 'instance.state', asked, { tolerate_lost: true });
  return said?.runs === true;
}

/**
 * Returns commands that keep the secondary replicas in sync when the instance gets a new epoch (ownership
 * counter). A new epoch marks only the primary's replicas as in sync, so the instance could not leave its
 * dead node. No guest runs in that epoch, so the other replicas can be marked as in sync again in the same
 * Raft log entry.
 */
function keepInSync(ctx: RunContext, uuid: string): readonly JobCommand[] {
  const instance = needInstance(ctx.state, uuid);
  if (!usesDiskGate(instance.disk_template)) return [];
  return instance.disks.flatMap((disk): JobCommand[] => {
    const mirror = ctx.state.get('disks', disk)?.mirror;
    if (mirror === undefined || mirror.even || mirror.in_sync.length < 2) return [];
    const epochs = { if_epoch: nextEpoch(instance), if_disk_epoch: mirror.epoch + 1 };
    return [{ type: 'mirror-in-sync', time: ctx.wall(), uuid, disk, ...epochs }];
  });
}

/**
 * Ensures that a guest on a lost node stays stopped. If the node's supervisor process has only paused the
 * guest, it would resume it when the node returns and still owns the instance. Raising the instance's epoch
 * (its ownership counter) makes the node kill the guest instead. This is not needed if the node has rebooted
 * since it became the owner.
 */
async function endWithNode(ctx: RunContext, facts: InstanceFacts): Promise<void> {
  const { uuid, owner, node_boot, proof } = await ctx.learn('after-loss', () => {
    const now = instanceFacts(ctx.state, facts.uuid);
    return { ...now, proof: ctx.ports.evidence(now.owner.node) };
  });
  if (owner.boot === node_boot) {
    const text = `node ${facts.node_name} was lost when job ${ctx.job} stopped it`;
    // For a node that has not been seen since a cluster recovery, the state machine accepts only a manual
    // fence confirmation (`word`) or proof that the power is off.
    const evidence: Evidence =
      proof?.kind === 'word' || proof?.kind === 'power' ? proof : { kind: 'stopped', text };
    const end: JobCommand = {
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
