/**
 * Limits the traffic of a guest's interface with token buckets, in the same way for every NIC mode. Linux can only queue
 * what a device sends, so what the guest sends is redirected through an ifb device that has the queue.
 *
 * Open vSwitch deletes a root qdisc with the handle 1: and a qdisc of the kind `ingress` from its ports, at its restart
 * and at other times. Neither is used here. Qdiscs that an operator's script has added stay, unless a limit needs their place.
 */
import { createHash } from 'node:crypto';
import { DriverError } from '../types.ts';
import { interfaceExists, listed, removeInterface, run } from './host-commands.ts';
import type { NicRates } from './types.ts';

const handle = '5ce1:';
const ingress_handle = 'ffff:';
const redirect_priority = '23777';
/** A bucket must hold a jumbo frame, and what accumulates while the kernel's timer is late. */
const least_burst_bytes = 16 * 1024;
const burst_s = 0.02;
/** A queue must hold a whole offloaded TCP segment. */
const least_queue_bytes = 64 * 1024;
const queue_s = 0.05;

interface Qdisc {
  readonly handle: string;
}

/** The ifb device that belongs to a guest's interface. */
export const ifbName = (ifname: string): string =>
  `sq${createHash('sha256').update(ifname).digest('hex').slice(0, 12)}`;

function bucket(device: string, bit_s: number): readonly string[] {
  const burst = Math.max(least_burst_bytes, Math.round((bit_s / 8) * burst_s));
  const limit = burst + Math.max(least_queue_bytes, Math.round((bit_s / 8) * queue_s));
  const sizes = ['rate', `${bit_s}bit`, 'burst', String(burst), 'limit', String(limit)];
  return ['qdisc', 'replace', 'dev', device, 'root', 'handle', handle, 'tbf', ...sizes];
}

const redirect = (ifname: string) => ['dev', ifname, 'ingress', 'pref', redirect_priority];

const isRedirected = async (ifname: string): Promise<boolean> =>
  (await run('tc', 'filter', 'show', ...redirect(ifname))).includes('mirred');

async function limitSending(ifname: string, bit_s: number, has_hook: boolean): Promise<void> {
  const ifb = ifbName(ifname);
  if (!(await interfaceExists(ifb))) {
    // A filter would still point to the former device, and drop everything.
    if (has_hook) await freeSending(ifname);
    await run('ip', 'link', 'add', 'name', ifb, 'type', 'ifb');
  }
  await run('ip', 'link', 'set', 'dev', ifb, 'addrgenmode', 'none', 'alias', `skein limit of ${ifname}`);
  await run('tc', ...bucket(ifb, bit_s));
  await run('ip', 'link', 'set', 'dev', ifb, 'up');
  if (!has_hook) await run('tc', 'qdisc', 'add', 'dev', ifname, 'clsact');
  if (await isRedirected(ifname)) return;
  const everything = ['protocol', 'all', 'u32', 'match', 'u32', '0', '0'];
  const action = ['action', 'mirred', 'egress', 'redirect', 'dev', ifb];
  await run('tc', 'filter', 'add', ...redirect(ifname), ...everything, ...action);
}

async function freeSending(ifname: string): Promise<void> {
  if (await isRedirected(ifname)) await run('tc', 'filter', 'del', ...redirect(ifname));
  await forgetLimits(ifname);
}

/** Sets, changes or removes the limits of an interface, which stays up. It may be repeated. */
export async function limitInterface(ifname: string, { in_bit_s, out_bit_s }: NicRates = {}): Promise<void> {
  const handles = (await listed<Qdisc>('tc', 'qdisc', 'show', 'dev', ifname)).map((qdisc) => qdisc.handle);
  if (in_bit_s !== undefined) await run('tc', ...bucket(ifname, in_bit_s));
  else if (handles.includes(handle)) await run('tc', 'qdisc', 'del', 'dev', ifname, 'root');
  const has_hook = handles.includes(ingress_handle);
  if (out_bit_s !== undefined) await limitSending(ifname, out_bit_s, has_hook);
  else if (has_hook) await freeSending(ifname);
}

/** Removes the part of the limits that does not go away with the interface. */
export const forgetLimits = (ifname: string): Promise<void> => removeInterface(ifbName(ifname));

let can_limit = false;

/** Tries the kernel in a network namespace that ends with each command. @throws DriverError `unsupported` */
export async function checkCanLimit(): Promise<void> {
  if (can_limit) return;
  try {
    await run('unshare', '--net', 'ip', 'link', 'add', 'name', 'probe', 'type', 'ifb');
    await run('unshare', '--net', 'tc', ...bucket('lo', 1e6));
    await run('unshare', '--net', 'tc', 'qdisc', 'add', 'dev', 'lo', 'clsact');
  } catch (error) {
    throw new DriverError(
      'unsupported',
      `this host cannot limit the rate of a NIC: ${(error as Error).message}`,
      'modprobe -a ifb sch_tbf sch_ingress cls_u32 act_mirred',
    );
  }
  can_limit = true;
}
