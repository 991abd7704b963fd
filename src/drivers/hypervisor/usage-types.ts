/**
 * The usage counters of a guest since its process started. Directions, such as receive and transmit, are from
 * the guest's point of view.
 */

export interface DiskCounters {
  /** The disk's index in the instance, or `all` if only the sum of the guest's disks is known. */
  readonly disk: string;
  readonly read_bytes: number;
  readonly written_bytes: number;
  /** Undefined if the hypervisor does not count requests. */
  readonly requests?: {
    readonly reads: number;
    readonly writes: number;
    readonly flushes: number;
    readonly read_s: number;
    readonly write_s: number;
    readonly flush_s: number;
  };
}

export interface TrafficCounters {
  readonly receive_bytes: number;
  readonly receive_packets: number;
  readonly receive_drops: number;
  readonly transmit_bytes: number;
  readonly transmit_packets: number;
  readonly transmit_drops: number;
}

export interface NicCounters extends TrafficCounters {
  readonly nic: number;
}

export interface GuestCounters {
  readonly name: string;
  readonly uuid: string;
  /**
   * Identifies this run of the guest, such as by its PID. It changes whenever the counters start again from
   * zero.
   */
  readonly run: number;
  readonly vcpus: number;
  /** The CPU time that the guest has used, including the hypervisor's own work for it. */
  readonly cpu_s: number;
  /** How long its vCPUs were ready to run but waited for a host CPU. Null if unknown. */
  readonly steal_s: number | null;
  readonly memory_total_bytes: number;
  /** The host memory that it occupies. */
  readonly memory_used_bytes: number;
  /** The counters of each disk. Empty if the hypervisor does not report them, or did not answer in time. */
  readonly disks: readonly DiskCounters[];
  /** Only NICs with an interface on the host are counted. */
  readonly nics: readonly NicCounters[];
}
