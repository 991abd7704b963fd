/**
 * Fills a blank UEFI variable store from the firmware's template before a guest starts. The first sector is
 * written last, so a store whose first sector is zero is blank or incomplete, and any other store is never
 * overwritten.
 */
import { rolesInUse } from '../../../config/hypervisors/kvm-firmware.ts';
import type { Instance, Params } from '../../../config/model.ts';
import type { StorageDriver } from '../../../drivers/storage/types.ts';
import { hypervisorOf, storageOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { prepareMirrors } from '../mirror/prepare.ts';
import { fenceProgram } from '../steps/fence-program.ts';
import { diskSpecs } from './guest-spec.ts';

const sector_bytes = 512;

/**
 * Fills the instance's UEFI variable store if it is blank. The instance's disks must be active.
 * @param hvparams The hypervisor parameters that apply to this start only.
 * @param check Throws if this node may no longer start the instance.
 */
export async function prepareVariableStore(
  world: ActionWorld,
  instance: Instance,
  hvparams: Params,
  check: () => void,
  signal: AbortSignal = new AbortController().signal,
): Promise<void> {
  const own = { ...instance.hvparams, ...hvparams };
  const role = rolesInUse(own).find((each) => each !== 'tpm');
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  if (role === undefined || driver.variableTemplate === undefined) return;
  const spec = diskSpecs(world.state, instance).find(
    ({ uuid }) => world.state.get('disks', uuid)?.role === role,
  );
  if (spec === undefined) return;
  const storage = storageOf(world.drivers, instance.disk_template);
  if ((await storage.read(spec, 0, sector_bytes)).some((byte) => byte !== 0)) return;
  const guest = (await driver.list()).find(({ uuid }) => uuid === instance.uuid);
  if (guest?.state === 'shutdown') await driver.stop(guest.name, 0);
  else if (guest !== undefined) return;
  const template = await driver.variableTemplate(role, own);
  // Only this host's replica is written, so the other one must first be marked as out of sync.
  await prepareMirrors(world, instance.uuid, check, false, (uuid) => uuid === spec.uuid);
  const fill = async (writer: StorageDriver): Promise<void> => {
    check();
    await writer.write(spec, sector_bytes, template.subarray(sector_bytes));
    await writer.sync(spec);
    await writer.write(spec, 0, template.subarray(0, sector_bytes));
    await writer.sync(spec);
  };
  const fence = { signal, admit: (pid: number) => fenceProgram(world, pid, signal) };
  await (storage.fenced?.(fence, fill) ?? fill(storage));
}
