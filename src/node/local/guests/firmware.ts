/**
 * Fills a blank UEFI variable store from the firmware's template before a guest starts. The first sector is
 * written last, so a store whose first sector is zero is blank or incomplete, and any other store is never
 * filled again.
 */
import { type DiskRole, rolesInUse } from '../../../config/hypervisors/kvm-firmware.ts';
import type { Instance, Params } from '../../../config/model.ts';
import type { StoreWrite } from '../../../drivers/hypervisor/secure-boot-types.ts';
import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import { hypervisorOf, storageOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { prepareMirrors } from '../mirror/prepare.ts';
import { fenceProgram } from '../steps/fence-program.ts';
import { diskSpecs } from './guest-spec.ts';

const sector_bytes = 512;

export const isBlank = (store: Uint8Array): boolean =>
  store.subarray(0, sector_bytes).every((byte) => byte === 0);

export const writesToFill = (template: Uint8Array): readonly StoreWrite[] => [
  { offset: sector_bytes, bytes: template.subarray(sector_bytes) },
  { offset: 0, bytes: template.subarray(0, sector_bytes) },
];

/** Returns the message of an error, with its next step if it has one. */
export function withRemedy(error: unknown): string {
  const { message } = error as Error;
  return error instanceof DriverError && error.hint ? `${message}; ${error.hint}` : message;
}

export function stateDiskOf(
  state: ActionWorld['state'],
  instance: Instance,
  role: DiskRole,
): DiskSpec | undefined {
  return diskSpecs(state, instance).find(({ uuid }) => state.get('disks', uuid)?.role === role);
}

/**
 * Writes an active store in order, and makes each write durable before the next. The writer is fenced if
 * another host could take the disk over.
 * @param check Throws if this node may no longer write.
 */
export async function writeStore(
  world: ActionWorld,
  instance: Instance,
  spec: DiskSpec,
  writes: readonly StoreWrite[],
  check: () => void,
  signal: AbortSignal,
): Promise<void> {
  const storage = storageOf(world.drivers, instance.disk_template);
  const write = async (writer: StorageDriver): Promise<void> => {
    for (const { offset, bytes } of writes) {
      check();
      await writer.write(spec, offset, bytes);
      await writer.sync(spec);
    }
  };
  const fence = { signal, admit: (pid: number) => fenceProgram(world, pid, signal) };
  await (storage.fenced?.(fence, write) ?? write(storage));
}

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
  const spec = stateDiskOf(world.state, instance, role);
  if (spec === undefined) return;
  const storage = storageOf(world.drivers, instance.disk_template);
  if (!isBlank(await storage.read(spec, 0, sector_bytes))) return;
  const guest = (await driver.list()).find(({ uuid }) => uuid === instance.uuid);
  if (guest?.state === 'shutdown') await driver.stop(guest.name, 0);
  else if (guest !== undefined) return;
  const template = await driver.variableTemplate(role, own, (error) =>
    world.env.log('warn', 'a new guest lacks the Secure Boot certificates of 2023', {
      instance: instance.name,
      error: withRemedy(error),
    }),
  );
  // Only this host's replica is written, so the other one must first be marked as out of sync.
  await prepareMirrors(world, instance.uuid, check, false, (uuid) => uuid === spec.uuid);
  await writeStore(world, instance, spec, writesToFill(template), check, signal);
}
