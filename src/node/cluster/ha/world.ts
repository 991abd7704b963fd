/**
 * The input from which automatic repair decides (decide.ts): the leader's view of the nodes, the
 * configuration that determines whether an instance may fail over, and what the leader remembers of its term.
 */

import type { Cluster, Disk, NodeGroup } from '../../../config/model.ts';
import type { TableReader } from '../../../config/store/table-reader.ts';
import type { HaView } from './ha-types.ts';
import type { HaMemory } from './observe.ts';

export interface HaWorld extends HaView {
  /** The wall-clock time in seconds, for comparison with recorded timestamps and for new records. */
  readonly wall_s: number;
  readonly cluster: Cluster;
  readonly groups: readonly NodeGroup[];
  /** This includes at least the disks of all `instances`. */
  readonly disks: readonly Disk[];
  /** Reads the tables that this view has no list of, such as the comparisons of replicas. */
  readonly records?: Pick<TableReader, 'get'>;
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
