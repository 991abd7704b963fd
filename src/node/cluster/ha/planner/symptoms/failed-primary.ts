/**
 * The symptom of a primary replica that has failed or is outdated
 * (docs/internals/mirror.md, "The switch to the secondary"). The host itself switches a running guest to its
 * secondary replicas, because the guest's writes wait meanwhile.
 */
import { faultOn } from '../../../../../config/disks/generations.ts';
import { isSwitched } from '../../../../../config/disks/switched.ts';
import { soundNodeIn } from '../../../../../config/ha/good-replica.ts';
import { isHealthy } from '../../evidence.ts';
import { migrate, restartElsewhere, type Subject, type Symptom } from '../symptom.ts';

/** This timeout is short, because a guest whose disk returns errors may never finish shutting down. */
const shutdown_timeout = 10;

/** Whether a running guest still has intact disks. One whose image was deleted still has that file open. */
function hasIntactDisks({ disks, owner }: Subject): boolean {
  const faults = disks.flatMap(({ mirror }) =>
    mirror?.own_failed ? 'failed' : (faultOn(mirror, owner.uuid) ?? []),
  );
  const is_deleted = faults.length > 0 && faults.every((fault) => fault === 'missing');
  return is_deleted || isSwitched(disks[0]?.mirror, owner.uuid);
}

export function failedPrimary(subject: Subject): Symptom | null {
  const { world, instance, owner, disks } = subject;
  const target = isHealthy(world, owner) ? soundNodeIn(world.state, instance) : null;
  if (target === null) return null;
  const has_error = disks.some(({ mirror }) => mirror?.own_failed);
  const fault = has_error ? 'I/O error on its disk' : 'its replica is outdated or missing';
  const text = `${fault} on ${owner.name}; the replica on ${target.name} is intact`;
  const restart = { ...restartElsewhere({ shutdown_timeout }), target };
  const is_down = subject.is_reported_down || owner.boot !== instance.owner.boot;
  if (!is_down && hasIntactDisks(subject))
    return { cause: 'switched', text, harm: 'at-risk', remedies: [migrate(), restart] };
  return { cause: 'failed-primary', text, harm: is_down ? 'down' : 'stalled', remedies: [restart] };
}
