/**
 * Hands an instance back to Ganeti. It stops the instance and removes it from the configuration without
 * deleting any volume, so that Ganeti can start it again.
 */

import type { StateView } from '../../../config/api.ts';
import { asAsked, type JobCommand } from '../../../config/copies/permitted.ts';
import { isTakenInPlace, listTemplates } from '../../../config/disk-templates.ts';
import { addressesOf } from '../../../config/networks/pool.ts';
import { because, type ErrorInfo } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { integer, name, nullable, optional, parser } from '../../params.ts';
import { toPower } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  type InstanceFacts,
  instance_ref,
  instanceFacts,
  instanceLocks,
  isLost,
  needInstance,
  needNode,
  refOf,
} from '../common/lookup.ts';
import { refuseSnapshots } from '../snapshot/snapshot-lookup.ts';
import { commitAdminState } from './instance-steps.ts';
import { releaseRetired } from './retired-devices.ts';

const parse = parser({
  ...instance_ref,
  shutdown_timeout: optional(integer(0, 86_400), 120),
  /**
   * The UUID of the expected primary node, which the caller has compared with Ganeti's configuration. The
   * release is refused if the instance has moved.
   */
  if_node: nullable(name),
});

interface ReleaseParams {
  readonly instance: string;
  readonly shutdown_timeout: number;
  readonly if_node: string | null;
}

const nodesOf = ({ owner, disks }: InstanceFacts): readonly string[] => [
  ...new Set([owner.node, ...disks.flatMap(({ others = [] }) => others)]),
];

function needReleasable(state: StateView, facts: InstanceFacts, if_node: string | null): void {
  const refuse = (why: string, info?: ErrorInfo): never => {
    throw new OpError(
      'OpPrereqError',
      `instance ${facts.name} cannot be released: ${why}`,
      'wrong_state',
      info,
    );
  };
  refuseSnapshots(state, facts, 'be released');
  if (!isTakenInPlace(facts.disk_template))
    refuse(`its disk template is ${facts.disk_template}: expected ${listTemplates(isTakenInPlace)}`);
  if (if_node !== null && if_node !== facts.owner.node) refuse(`it has moved to node ${facts.node_name}`);
  for (const node of nodesOf(facts).map((uuid) => needNode(state, uuid)))
    if (node.offline || isLost(node)) refuse(`node ${node.name} is down or offline`);
  // The replicas must be in sync, because under Ganeti, DRBD would choose the direction of a resync without
  // knowing which replica Skein has recorded as current.
  const mirrors = facts.disks.flatMap(({ spec }) => state.get('disks', spec.uuid)?.mirror ?? []);
  if (mirrors.some(({ in_sync, own_failed }) => in_sync.length < 2 || own_failed))
    refuse('its replicas are not in sync; wait for the resync', because('replica-out-of-sync'));
}

/**
 * Reserves the instance's IP addresses. The guest keeps them under Ganeti, so no other instance may get them.
 */
function reserveAddresses(ctx: RunContext, uuid: string): readonly JobCommand[] {
  return needInstance(ctx.state, uuid).nics.flatMap((nic) => {
    const reserve = addressesOf(nic);
    if (nic.network === null || reserve.length === 0) return [];
    return { type: 'network-set', time: ctx.wall(), uuid: nic.network, changes: {}, reserve, release: [] };
  });
}

export const instanceRelease: Opcode<ReleaseParams> = {
  id: 'OP_INSTANCE_RELEASE',
  version: 1,
  rights: 'internal',
  parse(input) {
    const { instance_name, instance_uuid, ...rest } = parse(input);
    return { instance: refOf('instance_name', instance_name, instance_uuid), ...rest };
  },
  summary: (given) => summary('OP_INSTANCE_RELEASE', given.instance),
  locks: (given, state) => instanceLocks(state, given.instance),
  effectOnGuest: () => 'ownership',
  async run(ctx: RunContext, given) {
    const facts = await ctx.learn('facts', () => {
      const found = instanceFacts(ctx.state, given.instance);
      needReleasable(ctx.state, found, given.if_node);
      return found;
    });
    const { uuid, name: own_name, hypervisor, owner } = facts;
    ctx.intend(toPower(uuid, 'stop'));
    if (facts.admin_state !== 'offline') await commitAdminState(ctx, facts, 'down');
    const guest = { instance: uuid, name: own_name, hypervisor };
    const stop = { ...guest, timeout_ms: given.shutdown_timeout * 1000, cleanup: true };
    const { cleaned } = await ctx.step('stop', owner.node, 'instance.stop', stop);
    if (cleaned !== true) await ctx.step('cleanup', owner.node, 'instance.cleanup', guest);
    await releaseRetired(ctx, facts, 'stopped-');
    await ctx.commitNow('forget', () => {
      // A replica may have been lost while the guest shut down.
      needReleasable(ctx.state, facts, null);
      const forget = asAsked({ type: 'instance-remove', time: ctx.wall(), uuid, if_epoch: owner.epoch });
      return [forget, ...reserveAddresses(ctx, uuid)];
    });
    ctx.pointOfNoReturn();
    // The devices are released only now, because the nodes would bring a DRBD device up again as long as its
    // disk is in the configuration.
    const disks = facts.disks.map(({ template, spec }) => ({ template, spec }));
    for (const [at, node] of nodesOf(facts).entries()) {
      const options = { tolerate_lost: true };
      if ((await ctx.step(`release-${at}`, node, 'takeover.release', { disks }, options)) !== null) continue;
      const lost = ctx.state.get('nodes', node)?.name ?? node;
      await ctx.log(`node ${lost} is down; reboot it before Ganeti starts the instance`, 'warning');
    }
    return null;
  },
};
