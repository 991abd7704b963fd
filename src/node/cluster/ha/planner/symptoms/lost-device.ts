/** The symptom of a running guest whose passed device has failed or is gone (docs/guide/passthrough.md). */
import { lostDevices } from '../../../../../ops/planning/device-view.ts';
import { whyDisarmed } from '../hindrances.ts';
import { restartElsewhere, type Subject, type Symptom } from '../symptom.ts';

/** Hosts check their devices every 10 s. A device that its guest is resetting answers again before this. */
const after_ms = 30_000;

export function lostDevice(subject: Subject): Symptom | null {
  const { instance, owner, report } = subject;
  if (!subject.is_observed || subject.is_reported_down || owner.returns !== undefined) return null;
  const lost = lostDevices(report).find((one) => one.instance === instance.uuid);
  if (lost === undefined || !instance.devices?.some(({ pool }) => pool === lost.pool)) return null;
  const restart = restartElsewhere({ skein_cause: 'device-lost' });
  return {
    cause: 'device-lost',
    text: `its device of pool ${lost.pool} has failed on ${owner.name}: ${lost.problem}`,
    harm: 'stalled',
    remedies: [{ ...restart, after_ms, hindrance: whyDisarmed(subject) }],
    // The guest's own driver may be what breaks the devices, and it must not use up all spares at once.
    relapse: { first_ms: 600_000, last_ms: 3_600_000 },
  };
}
