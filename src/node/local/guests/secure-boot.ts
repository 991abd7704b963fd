/** Reports the Secure Boot certificates of guests, and adds Microsoft's certificates of 2023 on request. */

import type { SecureBootReport } from '../../../config/hypervisors/secure-boot-report.ts';
import type { Instance } from '../../../config/model.ts';
import type { Enrollment } from '../../../drivers/hypervisor/secure-boot-types.ts';
import type { HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import { hypervisorOf, storageOf } from '../../base/host/drivers.ts';
import { type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { evictClients, hasClients } from '../disks/disk-clients.ts';
import { prepareMirrors } from '../mirror/prepare.ts';
import { deactivateDisks, heldDisks } from './disk-activation.ts';
import { isBlank, stateDiskOf, withRemedy, writeStore, writesToFill } from './firmware.ts';
import { diskPaths, needNoGuest } from './instance.ts';

type Host = Pick<ActionWorld, 'env' | 'state' | 'drivers'>;
type Firmware = Required<Pick<HypervisorDriver, 'secure_boot' | 'variableTemplate'>>;

const unknown = (problem: string): SecureBootReport => ({ certificates: null, problem });

function firmwareOf({ drivers }: Host, hypervisor: string): Firmware {
  const { secure_boot, variableTemplate } = hypervisorOf(drivers, hypervisor);
  if (secure_boot && variableTemplate) return { secure_boot, variableTemplate };
  throw new Error(`the hypervisor ${hypervisor} has no Secure Boot on this host`);
}

function readStore(host: Host, instance: Instance): Promise<Uint8Array> {
  const spec = stateDiskOf(host.state, instance, 'secure_boot');
  if (spec === undefined) throw new Error(`instance ${instance.name} has no Secure Boot variables`);
  const { store_bytes } = firmwareOf(host, instance.hypervisor).secure_boot;
  return storageOf(host.drivers, instance.disk_template).read(spec, 0, store_bytes);
}

/** Builds the variables of a new guest exactly as its first start would. */
export async function reportNewGuests(host: Host, hypervisor: string): Promise<SecureBootReport> {
  try {
    const { secure_boot, variableTemplate } = firmwareOf(host, hypervisor);
    let problem: string | null = null;
    const store = await variableTemplate('secure_boot', {}, (error) => {
      problem = withRemedy(error);
    });
    return { certificates: secure_boot.certificatesIn(store), problem };
  } catch (error) {
    return unknown(withRemedy(error));
  }
}

/** Reads the instance's own store. It holds no lock, so it does not activate the disk. */
export async function reportGuest(host: Host, uuid: string): Promise<SecureBootReport> {
  const instance = host.state.get('instances', uuid);
  if (instance === undefined) return unknown('the node does not know the instance yet');
  try {
    // The members of a project get this answer too, so a path of the host goes only into the log.
    const store = await readStore(host, instance).catch(({ message }: Error) => {
      host.env.log('info', 'cannot read the UEFI variables', { instance: instance.name, error: message });
      throw new Error('the disk with the variables is not active or cannot be read; start the instance');
    });
    if (isBlank(store)) return unknown('the instance gets its certificates at its first start');
    const { secure_boot } = firmwareOf(host, instance.hypervisor);
    const certificates = secure_boot.certificatesIn(store);
    if (certificates.missing.length === 0) return { certificates, problem: null };
    return { certificates, problem: await secure_boot.checkPackages().then(() => null, withRemedy) };
  } catch (error) {
    return unknown(withRemedy(error));
  }
}

/** Returns the warning for a new Secure Boot guest on this host, or null if it gets all certificates. */
export async function newGuestWarning({ drivers }: Host, hypervisor: string): Promise<string | null> {
  try {
    await hypervisorOf(drivers, hypervisor).secure_boot?.checkPackages();
    return null;
  } catch (error) {
    return `the instance's node cannot give new guests Microsoft's Secure Boot certificates of 2023: ${withRemedy(error)}`;
  }
}

async function plan(world: ActionWorld, instance: Instance): Promise<Enrollment> {
  const { secure_boot, variableTemplate } = firmwareOf(world, instance.hypervisor);
  const store = await readStore(world, instance);
  if (!isBlank(store)) return await secure_boot.planEnrollment(store);
  const template = await variableTemplate('secure_boot', instance.hvparams, (error) => {
    throw error;
  });
  const added = secure_boot.certificatesIn(template).present.flatMap(({ name }) => name ?? []);
  return { added, writes: writesToFill(template) };
}

export const enrollCertificates: Actions['instance.enroll-certificates'] = async (
  world,
  args,
  { signal },
) => {
  const instance = instanceOf(world, args.instance);
  const check = (): void => {
    signal.throwIfAborted();
    if (instanceOf(world, instance.uuid).owner.node !== world.node_uuid)
      throw new Error(`this node is not the primary node of ${instance.name}`);
  };
  check();
  await needNoGuest(world, instance);
  await world.captures.awaitEnd(instance);
  try {
    if (hasClients(instance)) await evictClients(world, instance, signal);
    await diskPaths(world, instance);
    // The secondary replica stays in sync if there is nothing to add, or if this host cannot add it.
    if ((await plan(world, instance)).writes.length === 0) return { added: [] };
    const spec = stateDiskOf(world.state, instance, 'secure_boot')!;
    await prepareMirrors(world, instance.uuid, check, false, (uuid) => uuid === spec.uuid);
    await world.generations.advance(instance.uuid, true);
    // Only now is a former primary node unable to write this replica, so the store is read again.
    const { added, writes } = await plan(world, instance);
    await writeStore(world, instance, spec, writes, check, signal);
    return { added };
  } finally {
    await deactivateDisks(world, heldDisks(world.state, instance));
  }
};
