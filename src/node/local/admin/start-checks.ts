/**
 * Checks whether this host could start a guest. Both jobs and the background health checks use these
 * functions. Each function rejects with the reason if its check fails.
 */
import { because, withInfo } from '../../../errors/error-info.ts';
import type { NodeVerbs } from '../../../ops/verbs/node-verbs.ts';
import { hypervisorOf, storageOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';

type Host = Pick<ActionWorld, 'drivers'>;
type Guest = Pick<NodeVerbs['node.check']['args'], 'hypervisor' | 'hvparams' | 'paths_of' | 'platform'>;

export async function checkHypervisor({ drivers }: Host, hypervisor: string): Promise<void> {
  const { available, reason } = await hypervisorOf(drivers, hypervisor).capabilities();
  if (!available) throw new Error(`hypervisor ${hypervisor}: ${reason}`);
}

/**
 * Checks the guest's hypervisor parameters, including that this host has the files, the firmware, the machine
 * type and the CPU that they name.
 */
export async function checkParameters({ drivers }: Host, guest: Guest): Promise<void> {
  const driver = hypervisorOf(drivers, guest.hypervisor);
  driver.validate(guest.hvparams);
  if (guest.paths_of) await driver.checkPaths?.(guest.paths_of);
  await driver.checkPlatform?.(guest.hvparams, guest.platform);
}

export async function checkStorage({ drivers }: Host, template: string): Promise<void> {
  const { available, reason } = await storageOf(drivers, template).capabilities();
  if (!available)
    throw withInfo(new Error(`disk template ${template}: ${reason}`), because('storage-unavailable'));
}
