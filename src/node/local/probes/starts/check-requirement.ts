/**
 * Checks whether this host meets one requirement for starting a guest, with the same functions that a
 * failover uses. It changes nothing.
 */
import { isReplicated, usesProviders } from '../../../../config/disk-templates.ts';
import { fillHvParams } from '../../../../config/params.ts';
import { DriverError } from '../../../../drivers/types.ts';
import { clusterOf } from '../../../../ops/opcodes/common/lookup.ts';
import { hypervisorOf, storageOf } from '../../../base/host/drivers.ts';
import type { ActionWorld } from '../../../base/steps/types.ts';
import { checkLink } from '../../admin/lacks.ts';
import { checkHypervisor, checkParameters, checkStorage } from '../../admin/start-checks.ts';
import { diskSpecs } from '../../guests/guest-spec.ts';
import { type BridgeSurvey, checkUplink } from './bridges.ts';
import type { Wanted } from './wanted.ts';

/** Rejects with the reason if the host does not meet the requirement. */
export async function checkRequirement(
  world: ActionWorld,
  { requirement, instances }: Wanted,
  bridges: BridgeSurvey,
): Promise<void> {
  const instance = instances[0]!;
  switch (requirement.type) {
    case 'hypervisor':
      return await checkHypervisor(world, requirement.hypervisor);
    case 'parameters': {
      const hvparams = fillHvParams(clusterOf(world.state), instance);
      await hypervisorOf(world.drivers, requirement.hypervisor).checkHardware?.(hvparams);
      return await checkParameters(world, {
        hypervisor: requirement.hypervisor,
        hvparams,
        paths_of: hvparams,
      });
    }
    case 'program':
      return void (await world.measures.requireProgram?.(requirement.program));
    case 'link':
      return await checkLink(world, requirement.hypervisor, requirement.nic, bridges.own);
    case 'uplink':
      return checkUplink(bridges, requirement.bridge);
    case 'probed':
      return;
    case 'storage':
      return await checkStorage(world, requirement.template);
    case 'disk': {
      const storage = storageOf(world.drivers, requirement.template);
      const spec = diskSpecs(world.state, instance).find(({ uuid }) => uuid === requirement.disk)!;
      // For an external storage provider, only check that it is usable, because looking for the volume would
      // attach it to this host.
      if (usesProviders(requirement.template)) return await storage.checkUsable?.(spec);
      const { exists, path } = await storage.info(spec);
      if (exists) return;
      const is_secondary = isReplicated(requirement.template) && instance.owner.node !== world.node_uuid;
      const or_else = is_secondary
        ? `run "skein instance replace-disks -s ${instance.name}"`
        : 'put the disk back';
      const hint = `mount its storage, or ${or_else}`;
      throw new DriverError('not-found', `disk ${spec.index} of ${instance.name} is missing: ${path}`, hint);
    }
  }
}
