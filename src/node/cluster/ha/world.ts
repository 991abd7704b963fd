/**
 * The input from which automatic repair decides (decide.ts): the leader's view of the nodes, the
 * configuration that determines whether an instance may fail over, and what the leader remembers of its term.
 */

import type { StateView } from '../../../config/api.ts';
import type { RepairAttempt } from '../../../config/ha/repair-attempts.ts';
import type { Cluster, Disk, NodeGroup } from '../../../config/model.ts';
import type { HostCheck } from '../../../ops/planning/host-check.ts';
import type { HaView } from './ha-types.ts';
import type { InstanceJobs } from './job-watch.ts';
import type { HaMemory } from './observe.ts';

export interface Attempt extends Omit<RepairAttempt, 'age_ms'> {
  /** When it entered its `state`, on the leader's clock. */
  readonly at_ms: number;
}

/** The keys come from `attemptKey`. */
export type Attempts = ReadonlyMap<string, Attempt>;

/** Since when this leader has seen a symptom without a break. */
export interface Sighting {
  readonly variant: string;
  readonly since_ms: number;
}

export interface HaWorld extends HaView {
  /** The wall-clock time in seconds, for comparison with recorded timestamps and for new records. */
  readonly wall_s: number;
  readonly cluster: Cluster;
  readonly groups: readonly NodeGroup[];
  /** This includes at least the disks of all `instances`. */
  readonly disks: readonly Disk[];
  /** Reads the tables that this view has no list of, such as the comparisons of replicas. */
  readonly state: StateView;
  /** It may be absent if no job is unfinished. */
  readonly jobs?: InstanceJobs;
  readonly attempts: Attempts;
  /** These have the same keys as `attempts`. A symptom that is missing here has just appeared. */
  readonly sightings?: ReadonlyMap<string, Sighting>;
  /** Without it, every healthy node is taken to be able to run every guest. */
  readonly whyCannotRun?: HostCheck;
  /**
   * The instances whose repair job is starting their guest, or is about to. It may be absent if there are
   * none.
   */
  readonly starting?: ReadonlySet<string>;
  /**
   * The result of {@link observe}, which runs before every decision. Without it, mass-failure protection has
   * no history and judges only the present moment.
   */
  readonly memory?: HaMemory;
  /**
   * The fraction by which each node's clock runs faster than the median, where that has been measured
   * (clock-rates.ts).
   */
  readonly clocks_off?: ReadonlyMap<string, number>;
  /**
   * When a job may last have started or stopped each instance's guest. The time keeps advancing until the
   * node's report covers that job. A report from before this time does not show whether the guest runs.
   */
  readonly job_ended_at_ms?: ReadonlyMap<string, number>;
}
