/**
 * What every part of a simulated cluster shares: time, chance, network, shared storage, trace, and those who
 * watch.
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
import type { DrbdNet } from './host/drbd/net.ts';
import type { SimGuest } from './host/kernel.ts';
import type { Copy } from './host/migration.ts';
import type { MirrorNet } from './host/mirror.ts';
import type { PartialFaults } from './host/partial-faults.ts';
import type { DriversDeps } from './host/sim-drivers.ts';
import type { SlowSteps } from './host/slow-steps.ts';
import type { Links } from './links.ts';
import type { Mark } from './mark-names.ts';
import type { Harm } from './oracles/harm.ts';
import type { LeaseOracles } from './oracles/leases.ts';
import type { VirtualTime } from './virtual-time.ts';

export type Leading = 'elected' | 'leads' | 'hands-over';

/** Told by the hosts what really happens, beside and before whatever agents believe. */
export interface Watcher {
  /** Of leases and epochs. */
  readonly leases: Pick<
    LeaseOracles,
    'booted' | 'latestTerm' | 'checkTerm' | 'granted' | 'leased' | 'started'
  >;
  /** The virtual CPUs of an instance run on a host from now on, or no longer. */
  runs(host: string, instance: string, runs: boolean): void;
  /** A guest was paused by its host's agent, or frozen or killed by the keeper, for want of a lease. */
  harmed(host: string, instance: string, harm: Harm): void;
  /** A host's agent won an election, takes up a leader's duties, hands over the lead. */
  leading(host: string, what: Leading): void;
  /** A leader is about to ask a node for a step of a job, or for its undoing. */
  asksForStep(host: string, key: StepKey): void;
  /** A guest's write to a mirrored disk is acknowledged; a guest is about to run on a host's copy of one. */
  wrote(host: string, disk: string, written: number): void;
  copyStarts(host: string, disk: string, content: number): void;
  /** A guest is about to run whose hypervisor was told that both copies are the same. */
  takenForSame(host: string, disk: string): void;
  /** A keeper lets a guest go on. */
  thawed(instance: string, epoch: number): void;
  /** The master address is on a host from now on, or no longer. */
  address(host: string, held: boolean): void;
  /** A frame of Raft is handed to the network; so many calls of a host wait for an answer. */
  frame(host: string, bytes: number): void;
  calls(host: string, waiting: number): void;
  /** Somebody's keeper, or whole host, stood still until now. */
  tookRole(host: string, role: string): void;
  gaveUpLeader(host: string, leader: number): void;
  keeperStoodStill(host: string): void;
}

/** How the hosts' parts behave, drawn once a run. Durations in milliseconds of the host's clock. */
export interface HostHabits {
  /** Of its agent: see AgentOptions. */
  readonly raft_limits?: Partial<ReplicaLimits>;
  /** Mean of a synced write. */
  readonly sync_ms: number;
  /** Mean of a line between agent and keeper. */
  readonly pipe_ms: number;
  /** Chance that a guest does not hear the power button. */
  readonly deaf_guests: number;
  /** Chance that a monitor does not answer a pause. */
  readonly mute_monitors: number;
  /** Chance that a master IP script fails, and that it hangs. */
  readonly master_ip_fails: number;
  readonly master_ip_hangs: number;
  /** Chance that an OS installation fails. */
  readonly os_fails: number;
  /** Chance that a migration fails when all but the last of it is sent; absent: none. */
  readonly migrations_fail?: number;
  /** Chance that a start of a guest fails. */
  readonly start_fails: number;
  /** Chance that an out-of-band program gives no answer, at once or after a while; absent: none. */
  readonly oob_fails?: number;
  /** Chance that a write to a secondary replica takes seconds; absent: 0.002. */
  readonly late_writes?: number;
  /** W of each host's hardware watchdog; absent: they have none. */
  readonly watchdog_ms?: number;
  /** The hosts' firmware has no identity. */
  readonly no_machine_ids?: boolean;
  /** The keepers hold no guest unless the agent asks, as those of earlier releases. */
  readonly old_keepers?: boolean;
  /** The hosts have a secondary network, which carries their replicas and migrations. */
  readonly two_networks?: boolean;
  /** The hosts check that their bridges reach each other. */
  readonly has_bridges?: boolean;
  /** DRBD has a network of its own, which no cut affects. */
  readonly drbd_own_network?: boolean;
}

/** What the hosts of a cluster have if it is one of two sites (sites/). */
export interface SiteParts {
  adaptDrivers(drivers: HostDrivers, deps: DriversDeps): HostDrivers;
  /** The guest's virtual CPUs have begun or ceased to run. */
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
  /** Copies of guests that wait, or waited, for their state: by port. */
  readonly doors: Map<number, Copy>;
  /** Hosts on which a start reports an error although the guest runs: the worst way for it to fail. */
  readonly failing_starts: Set<string>;
  readonly partial: PartialFaults;
  /**
   * By `HOST info` or `HOST remove`: how long the next such call for a missing volume waits before it acts.
   */
  readonly slow_volume_calls: Map<string, number>;
  readonly slow_steps: SlowSteps;
  /** What all backup targets contain, oldest first. */
  readonly backups: Set<SimBackup>;
  /** The hooks that every host has scripts for. */
  hooks(): readonly string[];
  /** A host has deleted a volume that existed. */
  volumeDeleted(host: string, disk: string): void;
  /** Mirrored disks, between the hosts. */
  readonly mirrors: MirrorNet;
  readonly drbd: DrbdNet;
  readonly ceph: SimCeph;
  /** Whether the data of disks and migrations goes from one host to another, and back. */
  reaches(from: string, to: string): boolean;
  /** A keeper without an agent asks the agents that it reaches; whether one has had it recorded. */
  takeRelease(from: string, release: Release): Promise<boolean>;
  /** Draws for one more part of the world. */
  fork(): Knobs;
  /** A breach found outside of the caller's reach: the run ends with it. */
  fail(what: string): void;
}

/** Of each host, all of it for guests. */
export const total_memory_mib = 65_536;

/** Unix time at which every run begins, in seconds. */
export const begin_wall_s = 1_800_000_000;
