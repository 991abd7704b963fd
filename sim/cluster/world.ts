/**
 * The types of the environment that all parts of a simulated cluster share: virtual time, random numbers, the
 * network, shared storage, the trace and the oracles (correctness checks). Each host runs an agent, which is
 * Skein's main process, and a keeper, which supervises the agent and stops guests when the host's lease
 * expires.
 */

import type { ReplicaLimits } from '../../src/consensus/index.ts';
import type { Release } from '../../src/keeper/release.ts';
import type { HostDrivers } from '../../src/node/start/make-drivers.ts';
import type { StepKey } from '../../src/ops/types.ts';
import type { Knobs } from '../kit/knobs.ts';
import type { Marks } from '../kit/marks.ts';
import type { Trace } from '../kit/trace.ts';
import type { SimCeph } from './host/ceph.ts';
import type { SimBackup } from './host/data-verbs.ts';
import type { SimDevices } from './host/devices.ts';
import type { DrbdNet } from './host/drbd/net.ts';
import type { SimGuest } from './host/kernel.ts';
import type { Copy } from './host/migration.ts';
import type { MirrorNet } from './host/mirror.ts';
import type { PartialFaults } from './host/partial-faults.ts';
import type { DriversDeps } from './host/sim-drivers.ts';
import type { SlowSteps } from './host/slow-steps.ts';
import type { VolumeData } from './host/volume-data.ts';
import type { Links } from './links.ts';
import type { Mark } from './mark-names.ts';
import type { DeletionOracle } from './oracles/deletion.ts';
import type { Harm } from './oracles/harm.ts';
import type { LeaseOracles } from './oracles/leases.ts';
import type { VirtualTime } from './virtual-time.ts';

export type Leading = 'elected' | 'leads' | 'hands-over';

/**
 * The interface through which hosts report to the oracles what really happens, independently of what agents
 * believe.
 */
export interface Watcher {
  /** The oracles for leases and for epochs, which number the assignments of an instance to a node. */
  readonly leases: Pick<
    LeaseOracles,
    'booted' | 'latestTerm' | 'checkTerm' | 'granted' | 'leased' | 'started'
  >;
  /** Called when the virtual CPUs of an instance start or stop running on a host. */
  runs(host: string, instance: string, runs: boolean): void;
  /**
   * Called when a guest was paused by its host's agent, or frozen or killed by the keeper, because the host
   * has no lease.
   */
  harmed(host: string, instance: string, harm: Harm): void;
  /**
   * Called when a host's agent wins an election, starts its work as the leader, or hands the leadership over.
   */
  leading(host: string, what: Leading): void;
  /** Called before a leader asks a node to run or to undo a step of a job. */
  asksForStep(host: string, key: StepKey): void;
  /**
   * `wrote` is called when a write to a mirrored disk is acknowledged. `copyStarts` is called before a guest
   * runs on a host's replica.
   */
  wrote(host: string, disk: string, written: number): void;
  copyStarts(host: string, disk: string, content: number): void;
  /** Called before a guest runs whose hypervisor was told that both replicas are identical. */
  takenForSame(host: string, disk: string): void;
  /** Called when a keeper thaws a guest. */
  thawed(instance: string, epoch: number): void;
  /** Called when a host takes or removes the master IP. */
  address(host: string, held: boolean): void;
  /**
   * `frame` reports the size of each Raft frame that is sent. `calls` reports how many calls of a host are
   * waiting for an answer.
   */
  frame(host: string, bytes: number): void;
  calls(host: string, waiting: number): void;
  /** Called when a host's Raft role changes. */
  tookRole(host: string, role: string): void;
  /** Called when a host declares its leader's host unreachable. `leader` is a Raft member ID. */
  gaveUpLeader(host: string, leader: number): void;
  /** Called when a freeze of a host's keeper, or of the whole host, has ended. */
  keeperStoodStill(host: string): void;
}

/**
 * The behavior of the hosts' components, chosen once per run. Durations are in milliseconds of the host's
 * clock.
 */
export interface HostHabits {
  /** Overrides for the agents' Raft limits. See AgentOptions. */
  readonly raft_limits?: Partial<ReplicaLimits>;
  /** The mean duration of a synced write. */
  readonly sync_ms: number;
  /** The mean delay of a message between the agent and the keeper. */
  readonly pipe_ms: number;
  /** The probability that a guest ignores the power button. */
  readonly deaf_guests: number;
  /** The probability that a guest's monitor does not answer a pause command. */
  readonly mute_monitors: number;
  /** The probabilities that a master IP script fails, and that it hangs. */
  readonly master_ip_fails: number;
  readonly master_ip_hangs: number;
  /** Chance that an OS installation fails. */
  readonly os_fails: number;
  /** The probability that a migration fails just before it completes. The default is 0. */
  readonly migrations_fail?: number;
  /** Chance that a start of a guest fails. */
  readonly start_fails: number;
  /**
   * The probability that an out-of-band program fails to get an answer, at once or after a while. The default
   * is 0.
   */
  readonly oob_fails?: number;
  /** The probability that a write to a secondary replica takes seconds. The default is 0.002. */
  readonly late_writes?: number;
  /** The timeout of each host's hardware watchdog. If it is undefined, the hosts have no watchdog. */
  readonly watchdog_ms?: number;
  /** The hosts' firmware provides no machine ID. */
  readonly no_machine_ids?: boolean;
  /** The keepers hold (freeze) a guest only if the agent asks, like the keepers of earlier releases. */
  readonly old_keepers?: boolean;
  /** The hosts have a secondary network, which carries their replicas and migrations. */
  readonly two_networks?: boolean;
  /** The hosts check that their bridges reach each other, and which guests they could start. */
  readonly has_bridges?: boolean;
  /** DRBD has a network of its own, which no cut affects. */
  readonly drbd_own_network?: boolean;
}

/**
 * The additions to a cluster's hosts if it is one of two clusters that replicate instances to each other
 * (sites/).
 */
export interface SiteParts {
  adaptDrivers(drivers: HostDrivers, deps: DriversDeps): HostDrivers;
  /** Called when the guest's virtual CPUs start or stop running. */
  guestRuns(guest: SimGuest): void;
}

export interface World {
  readonly site?: SiteParts | undefined;
  readonly time: VirtualTime;
  readonly trace: Trace;
  readonly marks: Marks<Mark>;
  readonly links: Links;
  readonly habits: HostHabits;
  readonly watcher: Watcher;
  /** Files on the storage that every host mounts: size in MiB by path. */
  readonly shared_files: Map<string, number>;
  /** The target processes of current and past migrations, by port. */
  readonly doors: Map<number, Copy>;
  /**
   * The hosts on which a start reports an error but leaves the guest running, which is the worst way for a
   * start to fail.
   */
  readonly failing_starts: Set<string>;
  readonly partial: PartialFaults;
  readonly devices: SimDevices;
  /**
   * By `HOST info` or `HOST remove`: how long the next such call for a missing volume waits before it acts.
   * `HOST forget` delays the next call with which the disk gate gives up a replica before its deletion.
   */
  readonly slow_volume_calls: Map<string, number>;
  readonly slow_steps: SlowSteps;
  /** The backups of all backup targets, oldest first. */
  readonly backups: Set<SimBackup>;
  /** The hooks that every host has scripts for. */
  hooks(): readonly string[];
  readonly data: VolumeData;
  readonly deletions: Pick<DeletionOracle, 'answered' | 'restores'>;
  /** The models of mirrored disks, DRBD and Ceph, which span all hosts. */
  readonly mirrors: MirrorNet;
  readonly drbd: DrbdNet;
  readonly ceph: SimCeph;
  /** Returns whether the traffic of disks and migrations can flow between two hosts in both directions. */
  reaches(from: string, to: string): boolean;
  /**
   * Sends a keeper's report of the guests that it has stopped and given up for failover to the agents that
   * its host can reach. Returns whether any of them has recorded it.
   */
  takeRelease(from: string, release: Release): Promise<boolean>;
  /** Returns a new random generator for another component. */
  fork(): Knobs;
  /** Reports a violation, which ends the run. It does not throw. */
  fail(what: string): void;
}

/** The memory of each host. All of it is available to guests. */
export const total_memory_mib = 65_536;

/** Unix time at which every run begins, in seconds. */
export const begin_wall_s = 1_800_000_000;
