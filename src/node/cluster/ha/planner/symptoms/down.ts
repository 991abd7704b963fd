/** The symptoms of a guest that does not run: it has ended, or its node is lost or has rebooted. */
import { usesDiskGate } from '../../../../../config/disk-templates.ts';
import { soundNodeIn } from '../../../../../config/ha/good-replica.ts';
import { remakeProblem } from '../../../../../config/ha/recreate.ts';
import { attemptKey, down_cause } from '../../../../../config/ha/repair-attempts.ts';
import { levelHas } from '../../../../../config/levels.ts';
import type { Evidence } from '../../../../../config/model.ts';
import { fillHvParams } from '../../../../../config/params.ts';
import { evidenceOn, isHealthy, isSuspect } from '../../evidence.ts';
import { longest_delay_ms, usual_backoff } from '../../repair/attempts.ts';
import { whyAwaitsHost, whyDisarmed } from '../hindrances.ts';
import { type Backoff, type Remedy, restartElsewhere, type Subject, type Symptom } from '../symptom.ts';

/** The guest has shut itself down, and `user_shutdown` allows it to stay down. */
export function shutDownByUser(subject: Subject): Symptom | null {
  const { world, instance, report } = subject;
  if (!subject.is_observed || !subject.is_reported_down || !world.cluster.enabled_user_shutdown) return null;
  if (!report?.ended?.some(({ uuid, epoch }) => uuid === instance.uuid && epoch === instance.owner.epoch))
    return null;
  if (fillHvParams(world.cluster, instance)['user_shutdown'] !== true) return null;
  const op = { OP_ID: 'OP_INSTANCE_SHUTDOWN', admin_state_source: 'user', skein_if_ended: true };
  const text = 'the guest shut itself down (user_shutdown)';
  return { cause: 'user-down', text, harm: 'down', remedies: [{ step: 'fix-in-place', op }] };
}

const down = (text: string, ...remedies: readonly Remedy[]): Symptom => ({
  cause: down_cause,
  text,
  harm: 'down',
  remedies,
});

export function guestDown(subject: Subject): Symptom | null {
  const { world, instance, owner } = subject;
  // The owner cannot keep or give up an instance until the Raft log has its new boot number.
  if ((world.heard.get(owner.uuid)?.boot ?? 0) > owner.boot) return null;
  const is_healthy = isHealthy(world, owner);
  // The guest must not start on a failed replica. That is a symptom of its own.
  if (is_healthy && soundNodeIn(world.state, instance) !== null) return null;
  const evidence = evidenceOn(world, instance);
  // An owner that has released the guest and is healthy again restarts it itself, under a new epoch.
  const is_on_owner = evidence === null || evidence.kind === 'released';
  if (is_on_owner && is_healthy && subject.is_reported_down) return ended(subject);
  if (evidence !== null) return lostWithHost(subject, evidence);
  if (!isSuspect(world, owner.uuid)) return null;
  return down(`its node ${owner.name} is unreachable`, { ...restartElsewhere(), evidence });
}

function ended(subject: Subject): Symptom {
  const { world, instance, owner } = subject;
  const text = `should be running on ${owner.name} but is not`;
  const restart: Remedy = {
    step: 'restart',
    op: { OP_ID: 'OP_INSTANCE_STARTUP', no_remember: true, skein_repair: true },
    hindrance: whyAwaitsHost(subject),
  };
  const blames_node = world.attempts.get(attemptKey(instance.uuid, down_cause))?.try_elsewhere;
  if (!blames_node || !levelHas(world.cluster.feature_level, 'the repair of partial failures'))
    return down(text, restart);
  const symptom = down(text, restart, {
    ...restartElsewhere({ skein_cause: 'does-not-start' }),
    reason: `it does not start or keep running on ${owner.name}`,
    hindrance: whyDisarmed(subject),
  });
  return isResyncing(subject) ? { ...symptom, retry: backoff_during_resync } : symptom;
}

/** Each start makes the resync begin again, so a large disk needs longer pauses between the starts. */
const backoff_during_resync: Backoff = { ...usual_backoff, last_ms: longest_delay_ms };

/** Whether a start would interrupt a resync that makes progress. DRBD continues its resync after a start. */
function isResyncing({ instance, report }: Subject): boolean {
  if (!usesDiskGate(instance.disk_template)) return false;
  return (report?.mirrors ?? []).some(
    ({ disk, problem, stalled }) => instance.disks.includes(disk) && !problem && !stalled,
  );
}

function lostWithHost(subject: Subject, evidence: Evidence): Symptom {
  const { world, instance, owner, disks } = subject;
  // A rebooted, healthy owner takes the instance again. That includes an instance that it released in an
  // earlier boot, because all other possible nodes may be drained.
  if (instance.owner.boot < owner.boot && isHealthy(world, owner)) {
    const hindrance = evidence.kind === 'released' ? whyAwaitsHost(subject) : null;
    return down(evidence.text, { ...restartElsewhere(), step: 'restart', target: owner, hindrance });
  }
  const is_proven = instance.guarded || evidence.kind !== 'horizon';
  if (!is_proven || !owner.offline || remakeProblem({ ...world, disks }, instance, world.wall_s) !== null)
    return down(evidence.text, { ...restartElsewhere(), evidence });
  const op = { OP_ID: 'OP_INSTANCE_REMAKE', skein_repair: true };
  return down(`its disks were lost with its node: ${evidence.text}`, { step: 'reinstall', op });
}
