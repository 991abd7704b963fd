/**
 * The symptom of a mirrored guest whose primary replica could not save its UEFI variables or its TPM
 * (docs/internals/mirror.md, "The switch to the secondary"). A migration carries both from memory, whereas a
 * restart would lose the variables that were not saved.
 */
import type { Instance } from '../../../../../config/model.ts';
import type { LiveNode } from '../../../../../ops/types.ts';
import { migrate, type Subject, type Symptom } from '../symptom.ts';

const backoff = { first_ms: 60_000, last_ms: 3_600_000 };

export const hasFailedStateDisk = ({ uuid, owner }: Instance, report: LiveNode | undefined): boolean =>
  report?.guests.some((one) => one.state_disk_failed && one.uuid === uuid && one.epoch === owner.epoch) ===
  true;

export function failedStateDisk({
  instance,
  owner,
  report,
  is_observed,
  is_reported_down,
}: Subject): Symptom | null {
  if (!is_observed || is_reported_down || !hasFailedStateDisk(instance, report)) return null;
  return {
    cause: 'state-disk',
    text: `it could not save its UEFI variables or its TPM on ${owner.name}`,
    harm: 'at-risk',
    remedies: [migrate()],
    retry: backoff,
    relapse: backoff,
  };
}
