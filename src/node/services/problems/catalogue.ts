/** The entries of the catalogue of problems. `npm run docs` generates this file. */
import { entry as cluster_backups } from './kinds/cluster/backups.ts';
import { entry as cluster_configuration } from './kinds/cluster/configuration.ts';
import { entry as cluster_cpus } from './kinds/cluster/cpus.ts';
import { entry as cluster_failover } from './kinds/cluster/failover.ts';
import { entry as cluster_master_ip } from './kinds/cluster/master-ip.ts';
import { entry as cluster_quorum } from './kinds/cluster/quorum.ts';
import { entry as cluster_redundancy } from './kinds/cluster/redundancy.ts';
import { entry as cluster_sites } from './kinds/cluster/sites.ts';
import { entry as cluster_tags } from './kinds/cluster/tags.ts';
import { entry as cluster_versions } from './kinds/cluster/versions.ts';
import { entry as instances_down } from './kinds/instances/down.ts';
import { entry as instances_moves } from './kinds/instances/moves.ts';
import { entry as instances_paused } from './kinds/instances/paused.ts';
import { entry as instances_policy } from './kinds/instances/policy.ts';
import { entry as instances_protection } from './kinds/instances/protection.ts';
import { entry as instances_restarts } from './kinds/instances/restarts.ts';
import { entry as instances_security_groups } from './kinds/instances/security-groups.ts';
import { entry as instances_site_protection } from './kinds/instances/site-protection.ts';
import { entry as instances_unexpected } from './kinds/instances/unexpected.ts';
import { entry as nodes_absence } from './kinds/nodes/absence.ts';
import { entry as nodes_certificates } from './kinds/nodes/certificates.ts';
import { entry as nodes_clocks } from './kinds/nodes/clocks.ts';
import { entry as nodes_copies } from './kinds/nodes/copies.ts';
import { entry as nodes_devices } from './kinds/nodes/devices.ts';
import { entry as nodes_emulation } from './kinds/nodes/emulation.ts';
import { entry as nodes_guest_networks } from './kinds/nodes/guest-networks.ts';
import { entry as nodes_migration_time } from './kinds/nodes/migration-time.ts';
import { entry as nodes_probes } from './kinds/nodes/probes.ts';
import { entry as nodes_setup } from './kinds/nodes/setup.ts';
import { entry as nodes_state_hashes } from './kinds/nodes/state-hashes.ts';
import { entry as replicas_comparisons } from './kinds/replicas/comparisons.ts';
import { entry as replicas_generations } from './kinds/replicas/generations.ts';
import { entry as replicas_out_of_sync } from './kinds/replicas/out-of-sync.ts';
import { entry as replicas_secondary } from './kinds/replicas/secondary.ts';
import { entry as replicas_snapshots } from './kinds/replicas/snapshots.ts';
import { entry as storage_directories } from './kinds/storage/directories.ts';
import { entry as storage_disk_faults } from './kinds/storage/disk-faults.ts';
import { entry as storage_failing } from './kinds/storage/failing.ts';
import { entry as storage_former_disks } from './kinds/storage/former-disks.ts';
import { entry as storage_images } from './kinds/storage/images.ts';
import { entry as storage_volume_groups } from './kinds/storage/volume-groups.ts';
import { entry as storage_volumes } from './kinds/storage/volumes.ts';

export const entries = [
  cluster_backups,
  cluster_configuration,
  cluster_cpus,
  cluster_failover,
  cluster_master_ip,
  cluster_quorum,
  cluster_redundancy,
  cluster_sites,
  cluster_tags,
  cluster_versions,
  instances_down,
  instances_moves,
  instances_paused,
  instances_policy,
  instances_protection,
  instances_restarts,
  instances_security_groups,
  instances_site_protection,
  instances_unexpected,
  nodes_absence,
  nodes_certificates,
  nodes_clocks,
  nodes_copies,
  nodes_devices,
  nodes_emulation,
  nodes_guest_networks,
  nodes_migration_time,
  nodes_probes,
  nodes_setup,
  nodes_state_hashes,
  replicas_comparisons,
  replicas_generations,
  replicas_out_of_sync,
  replicas_secondary,
  replicas_snapshots,
  storage_directories,
  storage_disk_faults,
  storage_failing,
  storage_former_disks,
  storage_images,
  storage_volume_groups,
  storage_volumes,
] as const;

type KindsOf<E> = E extends { readonly kinds: infer Kinds } ? keyof Kinds : never;

export type ProblemKind = KindsOf<(typeof entries)[number]>;
