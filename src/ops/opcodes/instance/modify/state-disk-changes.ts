/**
 * Decides when an instance gets a new state disk, which stores its UEFI variables or TPM state. Such a disk
 * is never hotplugged.
 */

import { isReplicated } from '../../../../config/disk-templates.ts';
import { disk_roles } from '../../../../config/disks/state-disks.ts';
import type { Params } from '../../../../config/model.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { OpError } from '../../../types.ts';
import { needInstance } from '../../common/lookup.ts';
import { checkHvParams, mergeParams } from '../../common/param-check.ts';
import { needsStateDisk } from '../../disk/state-disks.ts';
import type { DeviceChanges } from '../instance-devices.ts';
import type { Plugging } from './device-plug.ts';

interface Request extends DeviceChanges {
  readonly instance: string;
  readonly hvparams: Params;
}

/** Resolves to null unless a running instance gets a state disk. */
export async function whenToAddState(ctx: RunContext, given: Request): Promise<Plugging | null> {
  if (!disk_roles.some((role) => role in given.hvparams)) return null;
  return await ctx.learn('state-disks', (): Plugging | null => {
    const instance = needInstance(ctx.state, given.instance);
    const { name, admin_state, disk_template } = instance;
    const hvparams = mergeParams(instance.hvparams, checkHvParams(instance.hypervisor, given.hvparams));
    if (admin_state !== 'up' || !needsStateDisk(ctx.state, instance, hvparams)) return null;
    // A running guest would not replicate the new disk, so it could not fail over until its next start.
    if (isReplicated(disk_template) || given.disks.length + given.nics.length > 0)
      throw new OpError(
        'OpPrereqError',
        `instance ${name} is running, and its new state disk cannot be ${isReplicated(disk_template) ? 'replicated' : 'added together with other devices'} while it runs; first run skein instance shutdown ${name}`,
        'wrong_state',
      );
    return { when: 'next-start', reconnects: false };
  });
}
