/**
 * Pure functions that plan the state disks that an instance's hypervisor parameters need. These small disks
 * hold UEFI variables or the state of a TPM (src/config/disks/state-disks.ts).
 */

import type { StateView } from '../../../config/api.ts';
import { isLimitName } from '../../../config/disks/disk-limits.ts';
import {
  type DiskRole,
  dataDisks,
  disk_roles,
  state_disk_mib,
  state_disk_names,
} from '../../../config/disks/state-disks.ts';
import { holdsState, rolesInUse } from '../../../config/hypervisors/kvm-firmware.ts';
import { limits } from '../../../config/limits.ts';
import type { Cluster, Disk, Instance, Params } from '../../../config/model.ts';
import { inheritedHvParams } from '../../../config/params.ts';
import { wrongInput } from '../../params.ts';
import type { DiskRequest } from '../instance/instance-spec.ts';
import type { DeviceChange } from '../instance/modify/device-changes.ts';

/**
 * Returns the hypervisor parameters to store for a new instance: its own, plus those of `uefi`, `secure_boot`
 * and `tpm` that it inherits as true.
 */
export function withFirmwareDefaults(
  cluster: Cluster,
  instance: Pick<Instance, 'hypervisor' | 'os' | 'hvparams' | 'disk_template'>,
): Params {
  if (!holdsState(instance.disk_template)) return instance.hvparams;
  const inherited = inheritedHvParams(cluster, instance);
  const wanted = disk_roles
    .filter((role) => inherited[role] === true)
    .filter((role) => role !== 'secure_boot' || instance.hvparams['uefi'] !== false);
  return { ...Object.fromEntries(wanted.map((role) => [role, true])), ...instance.hvparams };
}

/** Requests for the state disks that are needed and missing. They are stored where the first disk is. */
export function missingStateDisks(
  hvparams: Params,
  disks: readonly Pick<Disk, 'role' | 'params'>[],
): readonly DiskRequest[] {
  const missing = rolesInUse(hvparams).filter((role) => !disks.some((disk) => disk.role === role));
  if (missing.length > 0 && disks.length + missing.length > limits.disks_per_instance)
    throw wrongInput(
      `too many disks: an instance can have ${limits.disks_per_instance}, including those for UEFI variables and the TPM`,
    );
  return missing.map((role) => stateDiskRequest(role, disks[0]?.params));
}

/** @param like The parameters of a disk on whose storage the state disk is to be placed. */
export function stateDiskRequest(role: DiskRole, like: Params = {}): DiskRequest {
  const placement = Object.entries(like).filter(([key]) => !isLimitName(key) && key !== 'spindles');
  return {
    role,
    name: state_disk_names[role],
    size_mib: state_disk_mib,
    mode: 'rw',
    ...(placement.length > 0 && { params: Object.fromEntries(placement) }),
  };
}

export function inDiskOrder<D extends { readonly role?: DiskRole }>(disks: readonly D[]): readonly D[] {
  return [...dataDisks(disks), ...disk_roles.flatMap((role) => disks.filter((disk) => disk.role === role))];
}

/** Whether setting these parameters gives the instance a state disk. */
export function needsStateDisk(state: StateView, instance: Instance, hvparams: Params): boolean {
  return rolesInUse(hvparams).some(
    (role) => !instance.disks.some((uuid) => state.get('disks', uuid)?.role === role),
  );
}

/**
 * Separates the changes that name a state disk. Such a disk can only be removed, by its name or UUID, and
 * only while it is not in use.
 */
export function stateDiskChanges(
  disks: readonly Pick<Disk, 'uuid' | 'name' | 'role'>[],
  hvparams: Params,
  changes: readonly DeviceChange[],
): { readonly removed: readonly string[]; readonly others: readonly DeviceChange[] } {
  const removed: string[] = [];
  const others = changes.filter(({ verb, which }) => {
    const disk = disks.find(({ uuid, name }) => uuid === which || name === which);
    if (disk?.role === undefined) return true;
    if (verb !== 'remove') throw wrongInput(`disk ${which} is a state disk, which can only be removed`);
    if (rolesInUse(hvparams).includes(disk.role))
      throw wrongInput(
        `disk ${which} is in use; to delete it with its contents, also set -H ${disk.role}=false`,
      );
    removed.push(disk.uuid);
    return false;
  });
  return { removed, others };
}
