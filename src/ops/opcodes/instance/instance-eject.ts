/** Empties an instance's first CD-ROM drive and removes its second ISO, at once and for later starts. */

import { levelHasCommand } from '../../../config/commands.ts';
import { hypervisorHas } from '../../../config/hypervisors/index.ts';
import { os_iso_param, os_iso2_param } from '../../../config/instances/os-parameters.ts';
import { fillHvParams } from '../../../config/params.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { clusterOf, instance_ref, instanceLocks, needInstance, refOf } from '../common/lookup.ts';

const parse = parser(instance_ref);

function planEject({ state }: RunContext, ref: string) {
  const instance = needInstance(state, ref);
  const cluster = clusterOf(state);
  const { uuid, name, hypervisor, owner, admin_state } = instance;
  if (!hypervisorHas(hypervisor, 'media'))
    throw wrongInput(`the hypervisor ${hypervisor} cannot eject a CD-ROM`);
  // A host with an older release could not receive the migration of a guest with an empty drive.
  if (!levelHasCommand(cluster.feature_level, 'image-add'))
    throw wrongInput('ejecting a CD-ROM needs feature level 3; run skein cluster upgrade');
  const { [os_iso_param]: _iso, [os_iso2_param]: _iso2, ...osparams } = instance.osparams;
  const { cdrom_image_path, boot_order } = fillHvParams(cluster, instance);
  const hvparams = {
    ...instance.hvparams,
    ...(cdrom_image_path && { cdrom_image_path: '' }),
    ...(boot_order === 'cdrom' && { boot_order: 'disk' }),
  };
  return {
    uuid,
    guest: { name, hypervisor },
    node: admin_state === 'up' ? owner.node : null,
    changes: { osparams, hvparams },
  };
}

export const instanceEject: Opcode<string> = {
  id: 'OP_INSTANCE_EJECT',
  version: 1,
  rights: { kind: 'instance', verb: 'modify' },
  parse(input) {
    const { instance_name, instance_uuid } = parse(input);
    return refOf('instance_name', instance_name, instance_uuid);
  },
  summary: (given) => summary('OP_INSTANCE_EJECT', given),
  locks: (given, state) => instanceLocks(state, given),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const { uuid, guest, node, changes } = await ctx.learn('plan', () => planEject(ctx, given));
    if (node !== null) await ctx.step('eject', node, 'instance.eject', { instance: uuid, ...guest });
    ctx.pointOfNoReturn();
    await ctx.commit('set', [{ type: 'instance-set', time: ctx.wall(), uuid, if_epoch: null, changes }]);
    return null;
  },
};
