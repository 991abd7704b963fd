/**
 * The list of all mutants (deliberate bugs for mutation testing) that patch the source. The faulty variants
 * of the lease model (sim/lease) are parameters of that model instead, and are counted separately.
 */

import { agent_mutants } from './agents.ts';
import { balloon_mutants } from './balloons.ts';
import { ceph_mutants } from './ceph.ts';
import { clock_mutants } from './clocks.ts';
import { clone_mutants } from './clones.ts';
import { damage_mutants } from './damage.ts';
import { data_directory_mutants } from './data-directory.ts';
import { deletion_mutants } from './deletions.ts';
import { device_mutants } from './devices.ts';
import { drbd_mutants } from './drbd.ts';
import { election_mutants } from './elections.ts';
import { failed_primary_mutants } from './failed-primary.ts';
import { generation_mutants } from './generations.ts';
import { hold_mutants } from './holds.ts';
import { host_change_mutants } from './host-changes.ts';
import { latecomer_mutants } from './latecomers.ts';
import { membership_mutants } from './membership.ts';
import { mirror_mutants } from './mirrors.ts';
import type { Mutant } from './mutant.ts';
import { network_mutants } from './networks.ts';
import { partial_failure_mutants } from './partial-failures.ts';
import { problem_mutants } from './problems.ts';
import { quota_mutants } from './quotas.ts';
import { relay_mutants } from './relays.ts';
import { repair_first_mutants } from './repair-first.ts';
import { repair_mutants } from './repairs.ts';
import { replication_mutants } from './replication.ts';
import { restore_mutants } from './restores.ts';
import { shutdown_mutants } from './shutdowns.ts';
import { site_mutants } from './sites.ts';
import { skipped_comparison_mutants } from './skipped-comparisons.ts';
import { stalled_primary_mutants } from './stalled-primaries.ts';
import { storage_mutants } from './storage.ts';
import { timing_mutants } from './timing.ts';
import { watchdog_mutants } from './watchdogs.ts';
import { xen_mutants } from './xen.ts';

export const mutants: readonly Mutant[] = [
  ...election_mutants,
  ...timing_mutants,
  ...replication_mutants,
  ...membership_mutants,
  ...relay_mutants,
  ...storage_mutants,
  ...damage_mutants,
  ...restore_mutants,
  ...data_directory_mutants,
  ...agent_mutants,
  ...latecomer_mutants,
  ...mirror_mutants,
  ...generation_mutants,
  ...skipped_comparison_mutants,
  ...stalled_primary_mutants,
  ...ceph_mutants,
  ...drbd_mutants,
  ...deletion_mutants,
  ...repair_mutants,
  ...repair_first_mutants,
  ...failed_primary_mutants,
  ...shutdown_mutants,
  ...partial_failure_mutants,
  ...watchdog_mutants,
  ...hold_mutants,
  ...xen_mutants,
  ...balloon_mutants,
  ...quota_mutants,
  ...clock_mutants,
  ...site_mutants,
  ...host_change_mutants,
  ...clone_mutants,
  ...network_mutants,
  ...problem_mutants,
  ...device_mutants,
];
