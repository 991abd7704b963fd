/**
 * The symptom of a guest whose host has lost its network (docs/reference/repair.md, "Lost guest networks").
 * It is migrated if possible, and is restarted elsewhere only if it is useless where it is.
 */
import { levelHas } from '../../../../../config/levels.ts';
import { cutOffOn } from '../../../../../ops/planning/cut-off.ts';
import { whyDisarmed } from '../hindrances.ts';
import { migrate, type Remedy, restartElsewhere, type Subject, type Symptom } from '../symptom.ts';

/** This is long enough to ignore a restart of the host's networking. */
const leases_before_migration = 1;
/** A switch port with spanning tree forwards nothing for 30 s after its link has come up. */
const leases_before_restart = 4;
/** Even an urgent restart waits a moment, in case the network returns. */
const leases_before_urgent_restart = 0.5;
/**
 * Together with the time to detect the loss, this lets an urgent restart begin no later than a failover after
 * the failover timeout would.
 */
const leases_for_urgent_migration = 1.2;
/**
 * The shutdown timeout of an urgent restart is short. The guest reaches no client anyway, and a failover of a
 * lost node would give it no time at all.
 */
const urgent_shutdown_s = 2;
const shutdown_s = 20;

export function cutOff(subject: Subject): Symptom | null {
  const { world, instance, owner, report } = subject;
  // A planned shutdown moves the guests itself.
  if (!subject.is_observed || subject.is_reported_down || owner.returns !== undefined) return null;
  if (!levelHas(world.cluster.feature_level, 'the repair of partial failures')) return null;
  const cut_off = cutOffOn(world.state, instance, owner, report);
  if (cut_off === null) return null;
  const { is_urgent, justifies_restart } = cut_off;
  const { lease_ms } = world.ha;
  // Administrators disarm HA for work on the network.
  const hindrance = whyDisarmed(subject);
  const skein_cause = 'cut-off';
  const migration: Remedy = {
    ...migrate({ skein_cause }),
    ...(is_urgent
      ? { limit_ms: leases_for_urgent_migration * lease_ms }
      : { after_ms: leases_before_migration * lease_ms }),
    hindrance,
  };
  const restart: Remedy = {
    ...restartElsewhere({ skein_cause, shutdown_timeout: is_urgent ? urgent_shutdown_s : shutdown_s }),
    after_ms: (is_urgent ? leases_before_urgent_restart : leases_before_restart) * lease_ms,
    hindrance,
  };
  return {
    cause: skein_cause,
    text: `it is cut off from its network on ${owner.name}: ${cut_off.reason}`,
    harm: 'stalled',
    remedies: justifies_restart ? [migration, restart] : [migration],
    // An older or milder fault must not shorten the wait, or a brief loss would restart the guest. Nor must a
    // time in which nothing could move.
    variant: [is_urgent, justifies_restart, owner.disarmed, world.memory?.storm.on].join(),
    retry: { first_ms: 10_000, last_ms: 120_000 },
    relapse: { first_ms: 60_000, last_ms: 600_000 },
  };
}
