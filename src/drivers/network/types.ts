/** The driver interface for guests' NICs. */

import type { Place } from '../../config/instances/machine/schemas.ts';
import type { NicRates } from '../../config/networks/nic-rates.ts';
import type { NodeSwitch } from '../../config/nodes/node-switch.ts';
import type { Capabilities } from '../types.ts';
import type { Listing } from './restore/listing.ts';

export type { NicRates };

/** The description of a NIC's network that scripts receive. */
export interface NicNetwork {
  readonly name: string;
  readonly uuid: string;
  /** The IPv4 prefix, or null if the network has no IPv4. `network6` is the same for IPv6. */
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
  /** Additional IP addresses. Undefined if the NIC has none besides `ip`. */
  readonly more_ips?: readonly string[];
  /** Undefined if the NIC is not in a network. */
  readonly network?: NicNetwork;
  /**
   * The mode, with defaults filled in: `bridged`, `routed`, `openvswitch`, or `user` (QEMU's user-mode
   * network, for hosts without root).
   */
  readonly mode: string;
  readonly link: string;
  readonly vlan: string;
  /** Absent if its traffic is not limited. */
  readonly rates?: NicRates;
  /** The NIC's slot on the guest's bus, chosen by the hypervisor. Undefined if it has no fixed slot. */
  readonly slot?: number;
  /** The slot that the NIC had in Ganeti. It gets that slot if its `place` has no address. */
  readonly wanted_slot?: number;
  /** Where the record of the machine has the NIC. Undefined below feature level 7. */
  readonly place?: Place;
  /** The number of queues of the NIC's tap. The default is 1. */
  readonly queues?: number;
  /** The ID of the group that may open the NIC's tap. If it is undefined, only root may. */
  readonly group?: number;
}

/** What a NIC is connected to. */
export type NicLink = Pick<NicSpec, 'mode' | 'link'> &
  Partial<Pick<NicSpec, 'vlan' | 'rates'>> & {
    /** True if the NIC needs a packet filter, as for security groups. */
    readonly filtered?: true;
    /** True if the NIC's network has DHCP. */
    readonly dhcp?: true;
  };

export interface NetworkDriver {
  readonly mode: string;
  capabilities(): Promise<Capabilities>;
  /**
   * Checks that a NIC could be connected, without changing anything.
   * @param listed The bridges, if the caller has just listed them. That may save another listing.
   * @throws DriverError if this host lacks the link, or a feature that the NIC needs
   */
  check(link: NicLink, listed?: Bridges): Promise<void>;
  /**
   * Returns the MTU of a bridge or switch, or undefined if this host lacks it. Modes whose link is not a
   * device omit this method.
   */
  mtuOf?(link: string): Promise<number | undefined>;
  /** Returns the state of this host's bridges. Only the mode `bridged` has this method. */
  bridges?(): Promise<Bridges>;
  /** Returns the very object that `bridges` has returned last. */
  lastBridges?(): Bridges | undefined;
  /**
   * Creates only the tap, for a guest that still runs on another host. `up` is called once the guest runs
   * here. A mode omits this method if calling `up` early does no harm.
   */
  prepare?(instance_name: string, nic: NicSpec): Promise<{ readonly ifname: string }>;
  /**
   * Creates the tap and connects it, and returns its name for QEMU. In the mode `user` it does nothing, and
   * the name is null.
   */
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
  /** Removes this mode's leftover settings for interfaces that no longer exist, as after a power cut. */
  removeLeftovers?(): Promise<void>;
}

/** Something that was set up for a NIC, and is no longer as it should be. */
export interface Fault {
  /** A clause about the NIC, such as "it was not on bridge br0". */
  readonly text: string;
  /** Repairs the fault. Undefined if only the administrator can remove the cause. */
  readonly restore?: () => Promise<unknown>;
}

/** A NIC of a running guest that its host cannot restore. */
export interface BrokenNic {
  readonly instance: string;
  readonly nic: number;
  readonly reason: string;
}

/**
 * What a host's packet filter enforces for a NIC: the names of its security groups, the number of their
 * rules, and whether its source addresses are checked.
 */
export interface EnforcedNic {
  readonly instance: string;
  readonly nic: number;
  readonly groups: readonly string[];
  readonly rules: number;
  readonly source_check: boolean;
  /** A message that says why the present configuration is not in force, or null if it is. */
  readonly problem: string | null;
}

/**
 * The Open vSwitch bridge of this host. Both calls reject with a DriverError if the switch is unsafe or
 * impossible.
 */
export interface SwitchDriver {
  /** Checks that the switch could be set up, without changing anything. */
  check(wanted: NodeSwitch): Promise<void>;
  /** Creates or changes the switch and its uplink. It may be repeated. */
  create(wanted: NodeSwitch): Promise<void>;
}

/** The result of resolving a host name. */
export interface FoundName {
  readonly full_name: string;
  readonly address: string;
  /** True if the address was probed and a machine answered. */
  readonly in_use: boolean;
}

/** The special link of routed NICs that reach only the guest's own host. The name comes from Ganeti. */
export const communication_link = 'communication_rt';

/** The address that every host has on {@link communication_link}. */
export const communication_address = '169.254.169.254';

export interface BridgeState {
  /** The bridge's MAC address. Release 0.2.0 does not report it. */
  readonly mac?: string;
  readonly is_up: boolean;
  readonly filters_vlans: boolean;
  /** True if the administrator's script `kvm-vif-bridge` connects the guests, instead of Skein. */
  readonly has_script: boolean;
  /** The ports that do not lead to a guest, and whether any of them has a carrier. */
  readonly uplinks: readonly string[];
  readonly has_carrier: boolean;
  /** For each uplink that has a carrier, how often that has come or gone. Release 0.3.0 omits it. */
  readonly carrier_changes?: Readonly<Record<string, number>>;
  /** The smallest MTU among the bridge and its uplinks. */
  readonly mtu: number;
  /** The uplinks that the spanning tree does not block. Release 0.3.0 omits this and the following fields. */
  readonly forwarding?: readonly string[];
  /** Whether the bridge remembers the source addresses of the frames that arrive on its uplinks. */
  readonly learns?: boolean;
  /** The VLAN of a new port, or 0. */
  readonly default_vlan?: number;
  /** `802.1Q` or `802.1ad`. */
  readonly vlan_protocol?: string;
}

/** Why a host cannot fully take part in the test of a bridge. */
export interface TestLimit {
  /** A host that cannot hear test frames still sends them. One that cannot send them takes no part. */
  readonly cannot: 'send' | 'hear';
  /** A clause about the bridge, such as `it does not filter VLANs`. */
  readonly reason: string;
  /** The limit deserves no warning, because it is normal or another check reports its cause. */
  readonly is_minor?: boolean;
}

/** A bridge, or one of its VLANs. `mac` is the source address of its test frames. */
export interface TestedBridge extends BridgeState {
  readonly limit?: TestLimit | undefined;
}

export type TestedBridges = Readonly<Record<string, TestedBridge>>;

/** Tests whether this host's bridges reach those of other hosts. */
export interface BridgeFrames {
  /** Whether the guests of that hypervisor use this host's bridges at all. */
  concerns(hypervisor: string): boolean;
  /**
   * Returns the state of the named bridges and VLANs, and prepares `send` and `heard` for them.
   * @param bridges The host's Linux bridges.
   */
  describe?(names: readonly string[], bridges: Bridges): Promise<TestedBridges>;
  /** Broadcasts test frames, and waits until they should have arrived. */
  send(bridge: string): Promise<void>;
  /** The source addresses of the frames that have arrived on these ports of the bridge within that time. */
  heard(bridge: string, uplinks: readonly string[], within_ms: number): Promise<readonly string[]>;
  /** Returns the MTU of each bridge as it was last passed to {@link remember}, even before a reboot. */
  recall(): Promise<Readonly<Record<string, number>>>;
  remember(bridges: Readonly<Record<string, number>>): Promise<void>;
}

/** The state of each bridge, by its name. */
export type Bridges = Readonly<Record<string, BridgeState>>;
