/**
 * What all NIC modes with a tap have in common: it is made, handed to the mode's {@link Wiring} or to the operator's script,
 * and removed. Its name follows from the NIC's uuid alone, so that it can be found and removed whoever made it.
 */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { findProgram, requireProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import { parseVlans, type Vlans, vlan_grammar } from '../vlan.ts';
import type { NetworkDriver, NicLink, NicSpec } from './types.ts';
import { runVifScript } from './vif-script.ts';

const timeout_ms = 5_000;

/** What a mode does with a tap. Each may be done twice. */
export interface Wiring {
  readonly mode: string;
  /** Attached, it draws the guest's traffic to this host, whether the guest is here or not. */
  readonly attracts?: true;
  check(link: NicLink): Promise<unknown>;
  /** Leaves it up. */
  attach(tap: string, nic: NicSpec): Promise<void>;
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

/** High, since a bridge takes the lowest of its ports; the same on every host, since a routed guest remembers it. */
const tapMac = (nic_uuid: string): string => `fe${digest(nic_uuid).slice(0, 10).replace(/../g, ':$&')}`;

/** What a program of the host's network prints. */
export async function run(program: string, ...args: readonly string[]): Promise<string> {
  return (await runCommand([await requireProgram(program), ...args], { timeout_ms })).stdout;
}

/** What a program of iproute2 lists. */
export async function listed<T>(program: string, ...args: readonly string[]): Promise<readonly T[]> {
  return JSON.parse((await run(program, '-j', ...args)) || '[]') as T[];
}

/** @throws DriverError `invalid` */
export function vlansOf({ vlan = '' }: NicLink): Vlans {
  const vlans = parseVlans(vlan);
  if (vlans === null) throw new DriverError('invalid', `vlan "${vlan}": expected ${vlan_grammar}`);
  return vlans;
}

async function exists(tap: string): Promise<boolean> {
  return (await listed<{ ifname: string }>('ip', 'link', 'show')).some(({ ifname }) => ifname === tap);
}

async function makeTap(instance_name: string, nic: NicSpec): Promise<{ readonly ifname: string }> {
  const tap = tapName(nic.uuid);
  const queues = nic.queues === undefined ? [] : ['multi_queue'];
  if (!(await exists(tap))) await run('ip', 'tuntap', 'add', 'dev', tap, 'mode', 'tap', ...queues);
  const alias = `skein ${instance_name} nic ${nic.index}`;
  await run('ip', 'link', 'set', 'dev', tap, 'address', tapMac(nic.uuid), 'alias', alias);
  // A guest on a switch must not reach the host through a link-local address on the tap.
  if (nic.mode !== 'routed') await run('ip', 'link', 'set', 'dev', tap, 'addrgenmode', 'none');
  return { ifname: tap };
}

async function removeTap(tap: string): Promise<void> {
  if (!(await exists(tap))) return;
  try {
    await run('ip', 'link', 'del', 'dev', tap);
  } catch (error) {
    // Removed by somebody else between the look and the act is what we wanted.
    if (await exists(tap)) throw error;
  }
}

/** The driver of a mode. Needs root and /dev/net/tun. */
export function createTapDriver(wiring: Wiring, options: TapOptions): NetworkDriver {
  const ownScript = async () => (options.script === undefined ? null : findProgram(options.script));

  async function down(_instance_name: string, nic: NicSpec): Promise<void> {
    const tap = tapName(nic.uuid);
    await removeTap(tap);
    // Without its tap that carries nothing, and is replaced at the next start: no reason for a stop to fail.
    await wiring
      .forget?.(tap)
      .catch((error: Error) =>
        options.onWarning?.(`the cleanup of tap ${tap} may be incomplete: ${error.message}`),
      );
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
    },
    ...(wiring.attracts ? { prepare: makeTap } : {}),
    async up(instance_name, nic, tags) {
      const script = await ownScript();
      const was_there = await exists(tapName(nic.uuid));
      try {
        const { ifname } = await makeTap(instance_name, nic);
        if (script === null) await wiring.attach(ifname, nic);
        else await runVifScript(script, ifname, instance_name, nic, tags);
        return { ifname };
      } catch (error) {
        // One that QEMU has open cannot be replaced at the next attempt.
        if (!was_there) await down(instance_name, nic);
        throw error;
      }
    },
    down,
  };
}
