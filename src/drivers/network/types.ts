/** The driver interface for guests' NICs. */

import type { NicRates } from '../../config/networks/nic-rates.ts';
import type { NodeSwitch } from '../../config/nodes/node-switch.ts';
import type { Capabilities } from '../types.ts';
import type { Listing } from './restore/listing.ts';

export type { NicRates };

/** A network as scripts are told of it. */
export interface NicNetwork {
  readonly name: string;
  readonly uuid: string;
  /** Prefix; null: none of that family. */
  readonly network: string | null;
  readonly gateway: string | null;
  readonly network6: string | null;
  readonly gateway6: string | null;
  readonly mac_prefix: string | null;
  readonly tags: readonly string[];
}

export interface NicSpec {
  readonly uuid: string;
  readonly index: number;
  readonly name: string | null;
  readonly mac: string;
  readonly ip: string | null;
  /** Absent: none but `ip`. */
  readonly more_ips?: readonly string[];
  /** Absent: it is in none. */
  readonly network?: NicNetwork;
  /**
   * Filled: `bridged`, `routed`, `openvswitch`, or `user` (QEMU's user-mode network, for hosts without root).
   */
  readonly mode: string;
  readonly link: string;
  readonly vlan: string;
  /** Absent if its traffic is not limited. */
  readonly rates?: NicRates;
  /** As that of a disk. */
  readonly slot?: number;
  /** Where it is to be at the next start, if the guest's bus has slots. */
  readonly wanted_slot?: number;
  /** Of its tap. Absent: one. */
  readonly queues?: number;
  /** The group that may open its tap. Absent: only root may. */
  readonly group?: number;
}

/** What a NIC is connected to. */
export type NicLink = Pick<NicSpec, 'mode' | 'link'> &
  Partial<Pick<NicSpec, 'vlan' | 'rates'>> & {
    /** The NIC needs a filter. */
    readonly filtered?: true;
    /** Its network has DHCP. */
    readonly dhcp?: true;
  };

export interface NetworkDriver {
  readonly mode: string;
  capabilities(): Promise<Capabilities>;
  /** Changes nothing. @throws DriverError when this host has nothing that such a NIC could be connected to */
  check(link: NicLink): Promise<void>;
  /** The MTU of a bridge or switch, if this host has it. Absent in modes whose link is no device. */
  mtuOf?(link: string): Promise<number | undefined>;
  /** Only the mode `bridged` has it. */
  bridges?(): Promise<Bridges>;
  /**
   * The tap alone, of a guest that still runs elsewhere; `up` follows once it is here. Absent: `up` does no
   * harm before.
   */
  prepare?(instance_name: string, nic: NicSpec): Promise<{ readonly ifname: string }>;
  /** Makes the tap and connects it (nothing for `user`). Answers what QEMU needs. */
  up(
    instance_name: string,
    nic: NicSpec,
    tags: readonly string[],
  ): Promise<{ readonly ifname: string | null }>;
  down(instance_name: string, nic: NicSpec): Promise<void>;
  /**
   * Connects and limits an interface that a hypervisor has created. This and the next two are absent in mode
   * `user`.
   */
  connect?(ifname: string, instance_name: string, nic: NicSpec, tags: readonly string[]): Promise<void>;
  /** Removes what {@link connect} leaves behind once the interface is gone. It never rejects. */
  disconnect?(ifname: string): Promise<void>;
  /** Replaces the rate limits of a connected interface. */
  limit?(ifname: string, rates: NicRates | undefined): Promise<void>;
  /**
   * How an interface differs from what {@link connect} set up, in the order in which to restore it. Changes
   * nothing.
   */
  inspect?(
    ifname: string,
    instance_name: string,
    nic: NicSpec,
    tags: readonly string[],
    host: Listing,
  ): Promise<readonly Fault[]>;
  /** Removes what this mode still has of interfaces that no longer exist, as after a power cut. */
  removeLeftovers?(): Promise<void>;
}

/** Something that was set up for a NIC, and is no longer as it should be. */
export interface Fault {
  /** A clause about the NIC, such as "it was not on bridge br0". */
  readonly text: string;
  /** Absent if only the administrator can remove the cause. */
  readonly restore?: () => Promise<unknown>;
}

/** A NIC of a running guest that its host cannot restore. */
export interface BrokenNic {
  readonly instance: string;
  readonly nic: number;
  readonly reason: string;
}

/** What a host enforces for a NIC. */
export interface EnforcedNic {
  readonly instance: string;
  readonly nic: number;
  readonly groups: readonly string[];
  readonly rules: number;
  readonly source_check: boolean;
  /** Why the present configuration is not in force; null if it is. */
  readonly problem: string | null;
}

/**
 * The Open vSwitch bridge of this host. Both calls reject with a DriverError if the switch is unsafe or
 * impossible.
 */
export interface SwitchDriver {
  /** Changes nothing. */
  check(wanted: NodeSwitch): Promise<void>;
  /** Creates or changes the switch and its uplink. It may be repeated. */
  create(wanted: NodeSwitch): Promise<void>;
}

/** A host name as a resolver has it. */
export interface FoundName {
  readonly full_name: string;
  readonly address: string;
  /** Somebody was asked there, and has answered. */
  readonly in_use: boolean;
}

/** The link of routed NICs that lead to the guest's own host, and no further. Ganeti's name. */
export const communication_link = 'communication_rt';

/** What every host is on that link. */
export const communication_address = '169.254.169.254';

export interface BridgeState {
  /** Release 0.2.0 does not report it. */
  readonly mac?: string;
  readonly is_up: boolean;
  readonly filters_vlans: boolean;
  /** The administrator's `kvm-vif-bridge` connects the guests. */
  readonly has_script: boolean;
  /** The ports that do not lead to a guest, and whether any of them has a carrier. */
  readonly uplinks: readonly string[];
  readonly has_carrier: boolean;
  /** The smallest of the bridge and its uplinks. */
  readonly mtu: number;
}

/** Tests whether this host's bridges reach those of other hosts. */
export interface BridgeFrames {
  /** Whether the guests of that hypervisor use this host's bridges at all. */
  concerns(hypervisor: string): boolean;
  /** Broadcasts one frame from the bridge's own address. */
  send(bridge: string): Promise<void>;
  /** The source addresses of the frames that have arrived on these ports of the bridge within that time. */
  heard(bridge: string, uplinks: readonly string[], within_ms: number): Promise<readonly string[]>;
  /** The MTUs by bridge that were last remembered, also before a reboot. */
  recall(): Promise<Readonly<Record<string, number>>>;
  remember(bridges: Readonly<Record<string, number>>): Promise<void>;
}

/** By name. */
export type Bridges = Readonly<Record<string, BridgeState>>;
