/**
 * Ganeti's verbs for the disks of an instance that does not run. Only DRBD devices and the volumes of storage providers are opened
 * and closed; for the others, activation checks that they exist and reports their paths.
 */

import { usesDrbd } from '../../../config/disk-templates.ts';
import { drbdDevicePath } from '../../../config/drbd.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { instance_ref, instanceFacts, instanceLocks, refOf } from '../common/lookup.ts';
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
  /** Answers triples: node, disk, path. */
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
      // Whoever writes to the volume below a DRBD device makes its replicas differ.
      const path = usesDrbd(facts.disk_template)
        ? drbdDevicePath(spec.logical_id, facts.owner.node)
        : found.path;
      devices.push([facts.node_name, `disk/${index}`, path]);
    }
    if (problems.length > 0)
      throw new OpError('OpExecError', `instance ${facts.name}: ${problems.join('; ')}`);
    await reopenVolumes(ctx, facts, 'exclusive');
    if (given.wait_for_sync) await waitForSync(ctx, facts);
    return devices;
  },
};

interface DeactivateParams {
  readonly instance: string;
  /** Also of one that runs; as in Ganeti its disks stay in use then. */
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
    return null;
  },
};
