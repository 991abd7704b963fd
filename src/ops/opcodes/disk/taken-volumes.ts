/**
 * Decides whether volumes that are taken over from Ganeti are usable as a disk, and determines the disk's
 * size. The functions are pure.
 */

import type { FoundVolume, ReplicaMetadata } from '../../../drivers/storage/takeover/types.ts';

/** How the secondary replica relates to the primary one, by DRBD's generation identifiers. */
function compareReplicas(primary: ReplicaMetadata, secondary: ReplicaMetadata): 'same' | 'behind' | 'other' {
  if (!primary.up_to_date) return 'other';
  if (primary.current === secondary.current) return secondary.up_to_date ? 'same' : 'behind';
  // After an interrupted resync, the secondary replica may still have a bitmap identifier.
  const is_earlier =
    secondary.current !== '0' && [primary.bitmap, ...primary.history].includes(secondary.current);
  return is_earlier && (secondary.bitmap === '0' || !secondary.up_to_date) ? 'behind' : 'other';
}

export type Verdict = { readonly problem: string } | { readonly size: number; readonly is_behind: boolean };

/**
 * Returns a problem, or the size that the guest saw under Ganeti. That is the size of the whole volume, or
 * for a DRBD disk the size of the DRBD device.
 * @param volumes The volume on the primary node, followed by the one on the secondary node if there is one.
 */
export function judgeVolumes(ganeti_mib: number, volumes: readonly FoundVolume[]): Verdict {
  const [primary, secondary] = volumes.map(({ replica }) => replica);
  const size = Math.max(ganeti_mib, primary?.device_mib ?? volumes[0]!.size_mib);
  const smallest = Math.min(...volumes.map(({ size_mib }) => size_mib));
  if (smallest < size)
    return {
      problem: `has ${size} MiB, but its volume has only ${smallest} MiB; run gnt-cluster repair-disk-sizes`,
    };
  const relation = primary && secondary ? compareReplicas(primary, secondary) : 'same';
  if (relation !== 'other') return { size, is_behind: relation === 'behind' };
  return {
    problem:
      'may have newer data on its secondary node; let Ganeti resync it: gnt-instance activate-disks --wait-for-sync',
  };
}
