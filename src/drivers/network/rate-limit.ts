/**
 * Limits the traffic of a guest's interface, in the same way for every NIC mode. Each limited direction is
 * redirected through an ifb device of its own, which has a token bucket.
 *
 * The interface itself only gets a `clsact` qdisc. Open vSwitch leaves that kind alone, whereas it deletes
 * root qdiscs and `ingress` qdiscs from its ports when it restarts. Without a limit, the qdiscs of an
 * operator's script are not touched.
 */

import { createHash } from 'node:crypto';
import { DriverError } from '../types.ts';
import { interfaceExists, listed, removeInterface, run } from './host-commands.ts';
import { noLinkLocal } from './ipv6.ts';
import type { NetworkCommands } from './namespace.ts';
import { isUp, type Listing } from './restore/listing.ts';
import type { NicRates } from './types.ts';

/**
 * The priority of each direction's tc filter. They differ, because Linux 6.1 lists the u32 filters of both
 * directions together if they have the same priority.
 */
const priorities = { in: '23777', out: '23778' };
/**
 * The minimum size of a token bucket. It must hold a jumbo frame, and the traffic that accumulates while the
 * kernel's timer is late.
 */
const least_burst_bytes = 16 * 1024;
const burst_s = 0.02;
/** A queue must hold a whole offloaded TCP segment. */
const least_queue_bytes = 64 * 1024;
const queue_s = 0.05;

/** The direction of traffic, as seen from the guest. */
type Direction = 'in' | 'out';

const directions: readonly Direction[] = ['in', 'out'];

/** The ifb device for one direction of a guest's interface. */
export const ifbName = (ifname: string, direction: Direction): string =>
  `s${direction[0]}${createHash('sha256').update(ifname).digest('hex').slice(0, 12)}`;

function bucket(device: string, bit_s: number): readonly string[] {
  const burst = Math.max(least_burst_bytes, Math.round((bit_s / 8) * burst_s));
  const queue = burst + Math.max(least_queue_bytes, Math.round((bit_s / 8) * queue_s));
  const sizes = ['rate', `${bit_s}bit`, 'burst', String(burst), 'limit', String(queue)];
  return ['qdisc', 'replace', 'dev', device, 'root', 'handle', '1:', 'tbf', ...sizes];
}

/**
 * Returns the tc arguments that select a direction's filter. Traffic into the guest is egress on the host's
 * interface.
 */
function filterOf(ifname: string, direction: Direction): readonly string[] {
  return ['dev', ifname, direction === 'in' ? 'egress' : 'ingress', 'pref', priorities[direction]];
}

async function limit(ifname: string, direction: Direction, bit_s: number): Promise<void> {
  const ifb = ifbName(ifname, direction);
  if (!(await interfaceExists(ifb))) {
    // Remove any old filter first. It could still point to a former ifb device, and would then drop
    // everything.
    await unlimit(ifname, direction);
    await run('ip', 'link', 'add', 'name', ifb, 'type', 'ifb');
  }
  await run(
    'ip',
    'link',
    'set',
    'dev',
    ifb,
    ...noLinkLocal(),
    'alias',
    `skein rate_${direction} of ${ifname}`,
  );
  await run('tc', ...bucket(ifb, bit_s));
  await run('ip', 'link', 'set', 'dev', ifb, 'up');
  if (await isRedirected(ifname, direction)) return;
  const everything = ['protocol', 'all', 'u32', 'match', 'u32', '0', '0'];
  const action = ['action', 'mirred', 'egress', 'redirect', 'dev', ifb];
  await run('tc', 'filter', 'add', ...filterOf(ifname, direction), ...everything, ...action);
}

async function isRedirected(ifname: string, direction: Direction): Promise<boolean> {
  return (await run('tc', 'filter', 'show', ...filterOf(ifname, direction))).includes('mirred');
}

async function unlimit(ifname: string, direction: Direction): Promise<void> {
  if (await isRedirected(ifname, direction)) await run('tc', 'filter', 'del', ...filterOf(ifname, direction));
  await removeInterface(ifbName(ifname, direction));
}

/** Sets, changes or removes the limits of an interface, which stays up. It may be repeated. */
export async function limitInterface(ifname: string, rates: NicRates | undefined): Promise<void> {
  const kinds = (await listed<{ kind: string }>('tc', 'qdisc', 'show', 'dev', ifname)).map(
    ({ kind }) => kind,
  );
  if (!kinds.includes('clsact')) {
    if (rates === undefined) return;
    // An interface cannot have both an `ingress` and a `clsact` qdisc.
    if (kinds.includes('ingress')) await run('tc', 'qdisc', 'del', 'dev', ifname, 'ingress');
    await run('tc', 'qdisc', 'add', 'dev', ifname, 'clsact');
  }
  for (const direction of directions) {
    const bit_s = rates?.[`${direction}_bit_s`];
    await (bit_s === undefined ? unlimit(ifname, direction) : limit(ifname, direction, bit_s));
  }
}

/** Whether the limits that {@link limitInterface} has set are still in force. */
export async function hasLimits(
  ifname: string,
  rates: NicRates | undefined,
  host: Listing,
): Promise<boolean> {
  for (const direction of directions) {
    const bit_s = rates?.[`${direction}_bit_s`];
    if (bit_s === undefined) continue;
    const ifb = ifbName(ifname, direction);
    const is_working = isUp(await host.device(ifb)) && (await host.isLimitedTo(ifb, bit_s));
    if (!is_working || !(await host.redirectTargets()).has(ifb)) return false;
  }
  return true;
}

/** Sets or removes the limit of what a device sends. Nobody else may manage the device's queue. */
export async function limitSending(
  where: NetworkCommands,
  device: string,
  bit_s: number | undefined,
): Promise<void> {
  if (bit_s !== undefined) await where.run(['tc', ...bucket(device, bit_s)]);
  else if ((await where.run(['tc', 'qdisc', 'show', 'dev', device])).includes('tbf'))
    await where.run(['tc', 'qdisc', 'del', 'dev', device, 'root']);
}

/** Removes an interface's ifb devices, which do not disappear with the interface. */
export async function forgetLimits(ifname: string): Promise<void> {
  for (const direction of directions) await removeInterface(ifbName(ifname, direction));
}

let can_limit = false;

/**
 * Checks that the kernel supports rate limits, by trying them in temporary network namespaces.
 * @throws DriverError `unsupported`
 */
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
