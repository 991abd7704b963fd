/**
 * Ganeti's opcodes that activate and deactivate the disks of a stopped instance. Only DRBD devices and the
 * volumes of storage providers are actually opened and closed. For other disks, activation checks that they
 * exist and reports their paths.
 */

import { usesDiskGate, usesDrbd } from '../../../config/disk-templates.ts';
import { drbdDevicePath } from '../../../config/disks/drbd.ts';
import { openChoice, soundNodeIn } from '../../../config/ha/good-replica.ts';
import { levelHas } from '../../../config/levels.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  clusterOf,
  instance_ref,
  instanceFacts,
  instanceLocks,
  needInstance,
  refOf,
} from '../common/lookup.ts';
import { awaitDown, refuseUnlessDown } from '../instance/need-down.ts';
import { reopenVolumes } from '../move/provider-access.ts';
import { waitForSync } from './secondary-replica.ts';

const parseActivate = parser({
  ...instance_ref,
  ignore_size: optional(flag, false),
  wait_for_sync: optional(flag, false),
});

const parseDeactivate = parser({ ...instance_ref, force: optional(flag, false) });

interface ActivateParams {
  readonly instance: string;
  readonly ignore_size: boolean;
  readonly wait_for_sync: boolean;
}

export const instanceActivateDisks: Opcode<ActivateParams> = {
  id: 'OP_INSTANCE_ACTIVATE_DISKS',
  version: 2,
  rights: { kind: 'instance', verb: 'modify', params: ['ignore_size'] },
  parse(input) {
    const { instance_name, instance_uuid, ...rest } = parseActivate(input);
    return { instance: refOf('instance_name', instance_name, instance_uuid), ...rest };
  },
  summary: (given) => summary('OP_INSTANCE_ACTIVATE_DISKS', given.instance),
  locks: (given, state) => instanceLocks(state, given.instance),
  /** Returns a [node, disk, path] triple for each disk. */
  async run(ctx: RunContext, given) {
    const facts = await ctx.learn('facts', () => {
      const found = instanceFacts(ctx.state, given.instance);
      if (found.node_offline)
        throw new OpError(
          'OpPrereqError',
          `node ${found.node_name} of instance ${found.name} is marked offline`,
          'wrong_state',
        );
      return found;
    });
    const devices: (readonly [string, string, string])[] = [];
    const problems: string[] = [];
    for (const { spec } of facts.disks) {
      const { uuid, index, size } = spec;
      const found = await ctx.step(`look-${index}`, facts.owner.node, 'disk.info', { disk: uuid });
      if (!found.exists) problems.push(`disk ${index} is missing: ${found.path}`);
      else if (found.size_mib < size && !given.ignore_size)
        problems.push(`disk ${index} has ${found.size_mib} MiB, expected ${size}: ${found.path}`);
      // The path of the DRBD device is reported, because writing to the underlying volume would make the
      // replicas differ.
      const path = usesDrbd(facts.disk_template)
        ? drbdDevicePath(spec.logical_id, facts.owner.node)
        : found.path;
      devices.push([facts.node_name, `disk/${index}`, path]);
    }
    if (problems.length > 0)
      throw new OpError('OpExecError', `instance ${facts.name}: ${problems.join('; ')}`);
    await reopenVolumes(ctx, facts, 'exclusive');
    if (given.wait_for_sync) await waitForSync(ctx, facts);
    await markActivated(ctx, facts.uuid, true);
    return devices;
  },
};

/**
 * Records whether a stopped instance's mirrored disks are activated. Writes to the reported path reach only
 * the primary replica. The secondary is therefore marked as out of sync, and is not resynced until the disks
 * are deactivated or the guest is started.
 */
async function markActivated(ctx: RunContext, uuid: string, activated: boolean): Promise<void> {
  await ctx.commitNow('activated', () => {
    const { state } = ctx;
    const instance = needInstance(state, uuid);
    if (instance.admin_state === 'up' || !usesDiskGate(instance.disk_template)) return null;
    if (!levelHas(clusterOf(state).feature_level, 'syncing a stopped instance')) return null;
    // If the primary's disk has failed, or if it is undecided which replica is current, the secondary may
    // have the only good replica. It must then stay marked as in sync.
    if (soundNodeIn(state, instance) !== null || openChoice(state, instance) !== null) return null;
    const disks = instance.disks.flatMap((disk) => {
      const mirror = state.get('disks', disk)?.mirror;
      return mirror && (mirror.activated === true) !== activated
        ? [{ uuid: disk, if_epoch: mirror.epoch }]
        : [];
    });
    if (disks.length === 0) return null;
    const if_epoch = instance.owner.epoch;
    return [
      { type: 'mirror-alone', time: ctx.wall(), uuid, if_epoch, disks, ...(activated && { activated }) },
    ];
  });
}

interface DeactivateParams {
  readonly instance: string;
  /** Accepts a running instance too. As in Ganeti, its disks then stay in use. */
  readonly force: boolean;
}

export const instanceDeactivateDisks: Opcode<DeactivateParams> = {
  id: 'OP_INSTANCE_DEACTIVATE_DISKS',
  version: 1,
  rights: { kind: 'instance', verb: 'modify' },
  parse(input) {
    const { instance_name, instance_uuid, force } = parseDeactivate(input);
    return { instance: refOf('instance_name', instance_name, instance_uuid), force };
  },
  summary: (given) => summary('OP_INSTANCE_DEACTIVATE_DISKS', given.instance),
  locks: (given, state) => instanceLocks(state, given.instance),
  async run(ctx: RunContext, { instance, force }) {
    const facts = await ctx.learn('facts', () => {
      const found = instanceFacts(ctx.state, instance);
      if (!force) refuseUnlessDown(found);
      return found;
    });
    if (force) return null;
    await awaitDown(ctx, facts);
    await reopenVolumes(ctx, facts, 'none');
    await markActivated(ctx, facts.uuid, false);
    return null;
  },
};
