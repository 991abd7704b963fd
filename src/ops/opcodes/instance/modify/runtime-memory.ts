/** Implements the parameter `runtime_mem`, which changes the memory of a running guest by ballooning. */
import { pinsMemory } from '../../../../config/devices/pools.ts';
import type { Cluster, Instance } from '../../../../config/model.ts';
import { fillBeParams } from '../../../../config/params.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { wrongInput } from '../../../params.ts';
import { OpError } from '../../../types.ts';
import type { NodeVerbs } from '../../../verbs/node-verbs.ts';

type Asked = NodeVerbs['instance.balloon']['args'];

/**
 * @param instance The instance with the job's other changes applied.
 * @param force Allows a size below minmem.
 * @throws OpError if the instance is not running, or the size is out of range.
 */
export function planMemory(
  cluster: Cluster,
  instance: Pick<Instance, 'uuid' | 'name' | 'admin_state' | 'beparams' | 'owner' | 'devices'>,
  memory_mib: number,
  force: boolean,
): Asked {
  const { name, admin_state } = instance;
  if (admin_state !== 'up')
    throw new OpError(
      'OpPrereqError',
      `instance ${name} is ${admin_state}; runtime memory can only be changed while it runs (skein instance startup ${name})`,
      'wrong_state',
    );
  const { minmem, maxmem } = fillBeParams(cluster, instance);
  if (memory_mib < maxmem && pinsMemory(instance))
    throw wrongInput(`instance ${name} has a PCI device, so its memory cannot be ballooned`);
  if ((memory_mib < minmem && !force) || memory_mib > maxmem)
    throw wrongInput(
      `runtime memory of ${memory_mib} MiB is outside the range from minmem (${minmem} MiB) to maxmem (${maxmem} MiB); use --force to go below it, or change it with skein instance modify -B`,
    );
  return { instance: instance.uuid, epoch: instance.owner.epoch, memory_mib };
}

/**
 * Sets the balloon. If the guest has not reached the size yet, this only logs a warning, because it may still
 * do so.
 */
export async function setMemory(ctx: RunContext, node: string, asked: Asked): Promise<void> {
  const { memory_mib } = await ctx.step('balloon', node, 'instance.balloon', asked);
  if (memory_mib === asked.memory_mib) return;
  await ctx.log(
    `the guest has ${memory_mib} MiB so far, not ${asked.memory_mib} MiB: it is slow to respond or has no balloon driver; see skein instance list -o name,oper_ram`,
    'warning',
  );
}
