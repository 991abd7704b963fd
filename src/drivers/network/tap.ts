/**
 * What all NIC modes with a tap have in common: it is made, handed to the mode's {@link Wiring} or to the
 * operator's script, and removed. Its name follows from the NIC's uuid alone, so that it can be found and
 * removed whoever made it.
 */

import { createHash } from 'node:crypto';
import { closeSync, existsSync, openSync, statSync } from 'node:fs';
import { findProgram } from '../process/program-path.ts';
import { DriverError } from '../types.ts';
import { parseVlans, type Vlans, vlan_grammar } from '../vlan.ts';
import { interfaceExists, listed, removeInterface, run } from './host-commands.ts';
import { noLinkLocal } from './ipv6.ts';
import { checkCanLimit, forgetLimits, hasLimits, limitInterface } from './rate-limit.ts';
import { type Device, isUp, type Listing } from './restore/listing.ts';
import type { Fault, NetworkDriver, NicLink, NicSpec } from './types.ts';
import { runVifScript } from './vif-script.ts';

/** What a mode does with a tap. Each may be done twice. */
export interface Wiring {
  readonly mode: string;
  /** Attached, it draws the guest's traffic to this host, whether the guest is here or not. */
  readonly attracts?: true;
  check(link: NicLink): Promise<unknown>;
  /** Leaves it up. */
  attach(tap: string, nic: NicSpec): Promise<void>;
  /** How the tap differs from what {@link attach} set up, apart from its MTU. */
  inspect(tap: Device, nic: NicSpec, host: Listing): Promise<readonly Fault[]>;
  /** Whether the NIC's `link` is a device whose MTU the tap gets. */
  readonly has_link_mtu?: true;
  /** Removes what does not go with the tap by itself. */
  forget?(tap: string): Promise<void>;
}

/** Of every mode that has a tap. */
export interface TapOptions {
  /** Where the operator's `kvm-vif-bridge` is, if there is one. */
  readonly script?: string;
  readonly onWarning?: (text: string) => void;
}

const digest = (nic_uuid: string): string => createHash('sha256').update(nic_uuid).digest('hex');

/** The tap of a NIC: at most 15 bytes, as interface names must be. */
export function tapName(nic_uuid: string): string {
  return `sk${digest(nic_uuid).slice(0, 12)}`;
}

/**
 * High, since a bridge takes the lowest of its ports; the same on every host, since a routed guest remembers
 * it.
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

/** The alias of a NIC's tap, with which those of its other devices begin. */
export const nicLabel = (instance_name: string, { index }: NicSpec): string =>
  `skein ${instance_name} nic ${index}`;

export async function makeTap(instance_name: string, nic: NicSpec): Promise<{ readonly ifname: string }> {
  const tap = tapName(nic.uuid);
  const queues = nic.queues === undefined ? [] : ['multi_queue'];
  // Any user may open a tap that has no owner.
  const owner = ['group', String(nic.group ?? 0)];
  if (!(await interfaceExists(tap)))
    await run('ip', 'tuntap', 'add', 'dev', tap, 'mode', 'tap', ...owner, ...queues);
  const alias = nicLabel(instance_name, nic);
  await run('ip', 'link', 'set', 'dev', tap, 'address', tapMac(nic.uuid), 'alias', alias);
  // A guest on a switch must not reach the host through a link-local address on the tap.
  if (nic.mode !== 'routed') await run('ip', 'link', 'set', 'dev', tap, ...noLinkLocal());
  return { ifname: tap };
}

/** The hypervisor cannot be given a new tap for a NIC that the guest already has. */
export const deletedTap = (tap: string): Fault => ({
  text: `its tap ${tap} was deleted, so the instance must be migrated or rebooted`,
});

const largest_tap_mtu = 65_521;

/** The major number 10 and the minor number 200. */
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

/** The driver of a mode. Needs root and /dev/net/tun. */
export function createTapDriver(wiring: Wiring, options: TapOptions): NetworkDriver {
  const ownScript = async () => (options.script === undefined ? null : findProgram(options.script));
  /** Each interface as it was once it had been connected, or when this agent first saw it. */
  const connected = new Map<string, Device>();
  const readDevice = async (ifname: string): Promise<Device> =>
    (await listed<Device>('ip', 'address', 'show', 'dev', ifname))[0]!;

  async function connect(ifname: string, instance_name: string, nic: NicSpec, tags: readonly string[]) {
    connected.delete(ifname);
    const script = await ownScript();
    if (script === null) await wiring.attach(ifname, nic);
    else await runVifScript(script, ifname, instance_name, nic, tags);
    await limitInterface(ifname, nic.rates);
    connected.set(ifname, await readDevice(ifname));
  }

  /**
   * Only the script knows what is right, so it runs again only if the tap has plainly lost what the script
   * gave it.
   */
  async function scriptFaults(
    tap: Device,
    host: Listing,
    rerun: () => Promise<void>,
  ): Promise<readonly Fault[]> {
    const before = connected.get(tap.ifname)!;
    const hasLeft = ({ master }: Device): boolean => before.master !== undefined && master === undefined;
    if (!hasLeft(tap) && (isUp(tap) || !isUp(before))) {
      // Another program may finish the script's work later.
      connected.set(tap.ifname, tap);
      return [];
    }
    async function restore(): Promise<void> {
      await rerun();
      const after = await readDevice(tap.ifname);
      if (hasLeft(after)) throw new DriverError('failed', `${options.script} did not connect ${tap.ifname}`);
      connected.set(tap.ifname, after);
    }
    if (!hasLeft(tap)) return [{ text: `${tap.ifname} was down`, restore }];
    // A script may create its bridges, so it is also tried while the bridge is missing.
    const exists = (await host.device(before.master!)) !== undefined;
    return [{ text: exists ? `it was not on ${before.master}` : `${before.master} was removed`, restore }];
  }

  /**
   * The MTU is only ever raised. A bridge takes the lowest MTU of its ports, so lowering that of a tap could
   * end jumbo frames for the host, and a bridge that has followed a tap down does not show what is right.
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
    if (!connected.has(ifname)) connected.set(ifname, tap);
    const limits = (await hasLimits(ifname, nic.rates, host))
      ? []
      : [{ text: 'its rate limit was changed', restore: () => limitInterface(ifname, nic.rates) }];
    const script = await host.once(`script of ${wiring.mode}`, ownScript);
    if (script === null)
      return [...limits, ...(await mtuFaults(tap, nic, host)), ...(await wiring.inspect(tap, nic, host))];
    const rerun = async (): Promise<void> => {
      await runVifScript(script, ifname, instance_name, nic, tags);
      await limitInterface(ifname, nic.rates);
    };
    return [...limits, ...(await scriptFaults(tap, host, rerun))];
  };

  async function disconnect(ifname: string): Promise<void> {
    connected.delete(ifname);
    // What is left carries nothing without its interface, so a stop must not fail for it.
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
    async check(link) {
      // What a link means to a script only the script knows.
      if ((await ownScript()) === null) await wiring.check(link);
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
        // One that QEMU has open cannot be replaced at the next attempt.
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
