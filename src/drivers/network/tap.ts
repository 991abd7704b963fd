/**
 * The common part of all NIC modes that use a tap. It creates the tap, passes it to the mode's {@link Wiring}
 * or to the operator's script, and removes it. A tap's name depends only on the NIC's UUID, so any process
 * can find and remove it.
 */

import { createHash } from 'node:crypto';
import { closeSync, existsSync, openSync, statSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { findProgram } from '../process/program-path.ts';
import { DriverError } from '../types.ts';
import { parseVlans, type Vlans, vlan_grammar } from '../vlan.ts';
import { interfaceExists, listed, removeInterface, run } from './host-commands.ts';
import { noLinkLocal } from './ipv6.ts';
import { checkCanLimit, forgetLimits, hasLimits, limitInterface } from './rate-limit.ts';
import { type Device, isUp, type Listing } from './restore/listing.ts';
import type { Bridges, Fault, NetworkDriver, NicLink, NicSpec } from './types.ts';
import { runVifScript } from './vif-script.ts';

/** The operations of one NIC mode on a tap. Each must be safe to repeat. */
export interface Wiring {
  readonly mode: string;
  /**
   * True if an attached tap attracts the guest's traffic to this host, even while the guest still runs
   * elsewhere.
   */
  readonly attracts?: true;
  check(link: NicLink, listed?: Bridges): Promise<unknown>;
  /** Connects the tap to the NIC's link, and leaves it up. */
  attach(tap: string, nic: NicSpec): Promise<void>;
  /** How the tap differs from what {@link attach} set up, apart from its MTU. */
  inspect(tap: Device, nic: NicSpec, host: Listing): Promise<readonly Fault[]>;
  /** Whether the NIC's `link` is a device whose MTU the tap gets. */
  readonly has_link_mtu?: true;
  /** Removes the settings that do not disappear by themselves with the tap. */
  forget?(tap: string): Promise<void>;
}

/** The options that all NIC modes with a tap accept. */
export interface TapOptions {
  /** The path of the operator's script `kvm-vif-bridge`. It is used only if it exists. */
  readonly script?: string;
  /** A directory that tells the next agent for which interfaces the script has not succeeded. */
  readonly unfinished_dir?: string;
  readonly onWarning?: (text: string) => void;
}

const digest = (nic_uuid: string): string => createHash('sha256').update(nic_uuid).digest('hex');

/** The tap of a NIC: at most 15 bytes, as interface names must be. */
export function tapName(nic_uuid: string): string {
  return `sk${digest(nic_uuid).slice(0, 12)}`;
}

/**
 * Returns the tap's MAC address. It is high, because a bridge adopts the lowest address among its ports. It
 * is the same on every host, because a routed guest caches it as its gateway's address.
 */
export const tapMac = (nic_uuid: string): string =>
  `fe${digest(nic_uuid).slice(0, 10).replace(/../g, ':$&')}`;

/** Whether an interface leads to a guest: a tap, or a backend of Xen. */
export function isGuestInterface(link: {
  readonly ifname: string;
  readonly linkinfo?: { readonly info_kind?: string };
}): boolean {
  return link.linkinfo?.info_kind === 'tun' || /^(sk[0-9a-f]{12}|vif\d+\.\d+)$/.test(link.ifname);
}

/** @throws DriverError `invalid` */
export function vlansOf({ vlan = '' }: NicLink): Vlans {
  const vlans = parseVlans(vlan);
  if (vlans === null) throw new DriverError('invalid', `vlan "${vlan}": expected ${vlan_grammar}`);
  return vlans;
}

/** The kernel allows an alias 255 bytes, and the other words of an alias need some of them. */
const max_name_in_alias = 200;

/** Returns the interface alias of a NIC's tap. The aliases of the NIC's other devices begin with it. */
export const nicLabel = (instance_name: string, { index }: NicSpec): string =>
  `skein ${instance_name.slice(0, max_name_in_alias)} nic ${index}`;

export async function makeTap(instance_name: string, nic: NicSpec): Promise<{ readonly ifname: string }> {
  const tap = tapName(nic.uuid);
  const queues = nic.queues === undefined ? [] : ['multi_queue'];
  // Always set a group, because any user may open a tap that has no owner.
  const owner = ['group', String(nic.group ?? 0)];
  if (!(await interfaceExists(tap)))
    await run('ip', 'tuntap', 'add', 'dev', tap, 'mode', 'tap', ...owner, ...queues);
  const alias = nicLabel(instance_name, nic);
  await run('ip', 'link', 'set', 'dev', tap, 'address', tapMac(nic.uuid), 'alias', alias);
  // A guest on a switch must not reach the host through a link-local address on the tap.
  if (nic.mode !== 'routed') await run('ip', 'link', 'set', 'dev', tap, ...noLinkLocal());
  return { ifname: tap };
}

/**
 * The fault for a deleted tap. It cannot be repaired, because the hypervisor cannot be given a new tap for a
 * NIC that the guest already has.
 */
export const deletedTap = (tap: string): Fault => ({
  text: `its tap ${tap} was deleted, so the instance must be migrated or rebooted`,
});

const largest_tap_mtu = 65_521;

/** The device number of /dev/net/tun: the major number 10 and the minor number 200. */
const tun_device = (10 << 8) | 200;

/** @throws DriverError if this host cannot create taps */
export function checkTun(): void {
  try {
    closeSync(openSync('/dev/net/tun', 'r+'));
    if (statSync('/dev/net/tun').rdev !== tun_device) throw new Error('it is not the tun device');
  } catch (error) {
    const hint = 'run modprobe tun, and allow that device to skeind';
    throw new DriverError('unsupported', `/dev/net/tun cannot be used: ${(error as Error).message}`, hint);
  }
}

/** Creates the network driver of a NIC mode. It needs root and /dev/net/tun. */
export function createTapDriver(wiring: Wiring, options: TapOptions): NetworkDriver {
  const ownScript = async () => (options.script === undefined ? null : findProgram(options.script));
  /** The state of each interface right after it was connected, or when this agent first saw it. */
  const connected = new Map<string, Device>();
  /** The interfaces whose last connection has failed, so that their state says nothing about a script. */
  const unfinished = new Set<string>();
  const readDevice = async (ifname: string): Promise<Device> =>
    (await listed<Device>('ip', 'address', 'show', 'dev', ifname))[0]!;

  const markerOf = (ifname: string): string => join(options.unfinished_dir ?? '', ifname);
  /** An error is ignored, because a full run directory must not keep a NIC from being connected. */
  async function markUnfinished(ifname: string, is_unfinished: boolean): Promise<void> {
    if (options.unfinished_dir === undefined) return;
    const changed = is_unfinished
      ? mkdir(options.unfinished_dir, { recursive: true }).then(() => writeFile(markerOf(ifname), ''))
      : rm(markerOf(ifname), { force: true });
    await changed.catch(() => undefined);
  }

  async function connect(ifname: string, instance_name: string, nic: NicSpec, tags: readonly string[]) {
    connected.delete(ifname);
    unfinished.add(ifname);
    const script = await ownScript();
    if (script !== null) await markUnfinished(ifname, true);
    if (script === null) await wiring.attach(ifname, nic);
    else await runVifScript(script, ifname, instance_name, nic, tags);
    await limitInterface(ifname, nic.rates);
    connected.set(ifname, await readDevice(ifname));
    unfinished.delete(ifname);
    await markUnfinished(ifname, false);
  }

  /**
   * Returns the faults of a tap that the operator's script connected. Only the script knows the correct
   * setup, so it is run again only if the tap has clearly lost its bridge or has gone down.
   */
  async function scriptFaults(
    tap: Device,
    host: Listing,
    rerun: () => Promise<void>,
  ): Promise<readonly Fault[]> {
    const before = connected.get(tap.ifname)!;
    const hasLeft = ({ master }: Device): boolean => before.master !== undefined && master === undefined;
    if (!hasLeft(tap) && (isUp(tap) || !isUp(before))) {
      // Remember the current state, because another program may finish the script's work later.
      connected.set(tap.ifname, tap);
      return [];
    }
    async function restore(): Promise<void> {
      await markUnfinished(tap.ifname, true);
      await rerun();
      const after = await readDevice(tap.ifname);
      if (hasLeft(after)) throw new DriverError('failed', `${options.script} did not connect ${tap.ifname}`);
      connected.set(tap.ifname, after);
      await markUnfinished(tap.ifname, false);
    }
    if (!hasLeft(tap)) return [{ text: `${tap.ifname} was down`, restore }];
    // A script may create its bridges, so it is also tried while the bridge is missing.
    const exists = (await host.device(before.master!)) !== undefined;
    return [{ text: exists ? `it was not on ${before.master}` : `${before.master} was removed`, restore }];
  }

  /**
   * Returns a fault if the tap's MTU is too low. The MTU is only ever raised. A bridge takes the lowest MTU
   * of its ports, so lowering a tap's MTU could disable jumbo frames for the host. And a bridge whose MTU has
   * dropped with a tap's no longer shows the correct value.
   */
  async function mtuFaults({ ifname, mtu }: Device, nic: NicSpec, host: Listing): Promise<readonly Fault[]> {
    const link = wiring.has_link_mtu ? await host.device(nic.link) : undefined;
    const wanted = Math.max(connected.get(ifname)!.mtu, Math.min(link?.mtu ?? 0, largest_tap_mtu));
    if (mtu >= wanted) return [];
    const restore = () => run('ip', 'link', 'set', 'dev', ifname, 'mtu', String(wanted));
    return [{ text: `its MTU was ${mtu} instead of ${wanted}`, restore }];
  }

  const inspect: NonNullable<NetworkDriver['inspect']> = async (ifname, instance_name, nic, tags, host) => {
    const tap = await host.device(ifname);
    if (tap === undefined) return [deletedTap(ifname)];
    if (!connected.has(ifname)) {
      connected.set(ifname, tap);
      if (options.unfinished_dir !== undefined && existsSync(markerOf(ifname))) unfinished.add(ifname);
    }
    const limits = (await hasLimits(ifname, nic.rates, host))
      ? []
      : [{ text: 'its rate limit was changed', restore: () => limitInterface(ifname, nic.rates) }];
    const script = await host.once(`script of ${wiring.mode}`, ownScript);
    if (script === null)
      return [...limits, ...(await mtuFaults(tap, nic, host)), ...(await wiring.inspect(tap, nic, host))];
    if (unfinished.has(ifname))
      return [{ text: `${script} had failed`, restore: () => connect(ifname, instance_name, nic, tags) }];
    const rerun = async (): Promise<void> => {
      await runVifScript(script, ifname, instance_name, nic, tags);
      await limitInterface(ifname, nic.rates);
    };
    return [...limits, ...(await scriptFaults(tap, host, rerun))];
  };

  async function disconnect(ifname: string): Promise<void> {
    connected.delete(ifname);
    unfinished.delete(ifname);
    await markUnfinished(ifname, false);
    // Only warn if the clean-up fails. The leftovers carry no traffic without their interface, so they must
    // not make a stop fail.
    for (const forget of [wiring.forget, forgetLimits])
      await forget?.(ifname).catch((error: Error) =>
        options.onWarning?.(`the cleanup of tap ${ifname} may be incomplete: ${error.message}`),
      );
  }

  async function down(_instance_name: string, nic: NicSpec): Promise<void> {
    await removeInterface(tapName(nic.uuid));
    await disconnect(tapName(nic.uuid));
  }

  return {
    mode: wiring.mode,
    async capabilities() {
      const no = (reason: string) => ({ available: false, reason, details: {} });
      if (process.getuid?.() !== 0) return no('tap devices need root; use NIC mode user');
      if (!existsSync('/dev/net/tun')) return no('/dev/net/tun is missing; load it: modprobe tun');
      return { available: true, reason: '', details: {} };
    },
    async check(link, listed) {
      // With an operator's script the link is not checked, because only the script knows what it means.
      if ((await ownScript()) === null) await wiring.check(link, listed);
      if (link.rates !== undefined) await checkCanLimit();
    },
    ...(wiring.attracts ? { prepare: makeTap } : {}),
    async up(instance_name, nic, tags) {
      const was_there = await interfaceExists(tapName(nic.uuid));
      try {
        const { ifname } = await makeTap(instance_name, nic);
        await connect(ifname, instance_name, nic, tags);
        return { ifname };
      } catch (error) {
        // Remove the tap only if this call created it. An existing tap may be open in QEMU, and the next
        // attempt could not replace it.
        if (!was_there) await down(instance_name, nic);
        throw error;
      }
    },
    down,
    connect,
    disconnect,
    limit: limitInterface,
    inspect,
  };
}
