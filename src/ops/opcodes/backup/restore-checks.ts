/**
 * Pure checks of whether a backup fits the disks that it will be written to, and whether its settings can be
 * trusted.
 */

import type { DiskRole } from '../../../config/disks/state-disks.ts';
import { isSafeValue } from '../../../config/hypervisors/host-access.ts';
import { hypervisorTraits } from '../../../config/hypervisors/index.ts';
import type { Params } from '../../../config/model.ts';
import { counted } from '../../../text/quantities.ts';
import { wrongInput } from '../../params.ts';
import type { InstanceBackup } from '../../verbs/export-verbs.ts';

type Sized = readonly {
  readonly uuid?: string;
  readonly size: number;
  readonly role?: DiskRole | undefined;
}[];

const indexesOf = (disks: Sized, role: DiskRole | undefined): readonly number[] =>
  disks.flatMap((disk, at) => (disk.role === role ? [at] : []));

/**
 * Returns, for each disk of the backup, the index of the instance's disk that it is restored to. State disks
 * (for firmware or TPM state) that only the instance has are left unchanged.
 * @param pending The UUIDs of disks that were configured but not yet attached to the guest at the time of the
 * backup. They are left unchanged too.
 * @throws OpError if the number or the sizes of the disks do not fit.
 */
export function matchDisks(saved: Sized, present: Sized, pending: readonly string[] = []): readonly number[] {
  const had = indexesOf(saved, undefined).length;
  const takers = (role: DiskRole | undefined): readonly number[] =>
    indexesOf(present, role).filter((at) => !pending.includes(present[at]!.uuid ?? ''));
  const hint = 'restore it under a new name instead';
  const has = takers(undefined).length;
  const later = indexesOf(present, undefined).length - has;
  const note = later === 0 ? '' : `, not counting ${later} that its guest did not have at the time`;
  if (had !== has)
    throw wrongInput(`the backup has ${counted(had, 'disk')}, but the instance has ${has}${note}; ${hint}`);
  return saved.map(({ size, role }, at) => {
    const index = takers(role)[indexesOf(saved, role).indexOf(at)];
    if (index === undefined)
      throw wrongInput(`the backup has a ${role} state disk, but the instance has none; ${hint}`);
    if (present[index]!.size < size)
      throw wrongInput(
        `disk ${index} has ${present[index]!.size} MiB, but the backup needs ${size} MiB; ${hint}`,
      );
    return index;
  });
}

/**
 * Returns the names of the hypervisor parameters in a backup that can give its guest files, devices or
 * privileges of the host. Anyone with write access to the backup's storage could have set them.
 * @param trusted The parameters of the instance that was backed up, if it still exists.
 */
export function hostSettings(
  { hypervisor, hvparams }: Pick<InstanceBackup, 'hypervisor' | 'hvparams'>,
  trusted: Params,
): readonly string[] {
  const table = hypervisorTraits(hypervisor)?.params ?? {};
  return Object.keys(hvparams).filter((name) => {
    const value = hvparams[name];
    if (value === trusted[name] || !Object.hasOwn(table, name)) return false;
    return !isSafeValue(table[name]!, value!);
  });
}
