/**
 * The network driver for the NIC mode `routed`. The host routes the NIC's addresses to its tap, and answers
 * the guest's ARP requests for all other addresses. The NIC's `link` names the routing table that holds these
 * routes and that is used for the guest's outgoing packets. '' means the main table.
 */

import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { canonical } from '../../config/networks/addresses.ts';
import { DriverError } from '../types.ts';
import { listed, run } from './host-commands.ts';
import { hasIpv6 } from './ipv6.ts';
import { type Device, hasAddress, isUp, type Listing } from './restore/listing.ts';
import { createTapDriver, isGuestInterface, type TapOptions } from './tap.ts';
import {
  communication_address,
  communication_link,
  type Fault,
  type NetworkDriver,
  type NicLink,
  type NicSpec,
} from './types.ts';

/** Returns the address families that this kernel supports. */
const families = () =>
  [
    { flag: '-4', conf: '/proc/sys/net/ipv4/conf', proxy: 'proxy_arp' },
    { flag: '-6', conf: '/proc/sys/net/ipv6/conf', proxy: 'proxy_ndp' },
  ].filter(({ conf }) => existsSync(conf));

async function check({ link }: NicLink): Promise<void> {
  if (link === communication_link) return;
  await run('ip', 'rule', 'show', 'table', link || 'main').catch((error: Error) => {
    throw new DriverError(
      'not-found',
      `link "${link}" of a routed NIC: expected the name or number of a routing table: ${error.message}`,
      'link=main',
    );
  });
}

/** Deletes the tap's routing rules. Unlike its routes, they do not disappear with the device. */
async function forget(tap: string): Promise<void> {
  for (const { flag } of families())
    for (const _rule of await listed('ip', flag, 'rule', 'show', 'iif', tap))
      await run('ip', flag, 'rule', 'del', 'iif', tap);
}

/**
 * Connects a tap that may only talk to the host, so nothing is forwarded. IPv6 cannot turn forwarding off for
 * a single device, so IPv6 is disabled on the tap.
 */
async function attachToHost(tap: string, addresses: readonly string[]): Promise<void> {
  for (const { flag, conf } of families())
    if (flag === '-4') await writeFile(`${conf}/${tap}/forwarding`, '0');
    else await writeFile(`${conf}/${tap}/disable_ipv6`, '1');
  await run('ip', 'address', 'replace', `${communication_address}/32`, 'dev', tap, 'scope', 'link');
  await run('ip', 'link', 'set', 'dev', tap, 'up');
  for (const address of addresses)
    await run('ip', 'route', 'replace', address, 'dev', tap, 'proto', 'static');
}

/** The guest's IPv6 router on every host. */
const link_local_gateway = 'fe80::1';

/**
 * Makes the host answer for the guest's IPv6 gateway. Unlike proxy ARP, the NDP proxy answers only for
 * addresses that were added explicitly.
 */
async function answerAsGateway6(tap: string, { network }: NicSpec): Promise<void> {
  await writeFile(`/proc/sys/net/ipv6/conf/${tap}/accept_ra`, '0');
  // Skip duplicate address detection, during which the host could not ask for the guest's MAC address.
  await run('ip', 'address', 'replace', `${link_local_gateway}/64`, 'dev', tap, 'nodad');
  const gateway = network?.gateway6 ?? link_local_gateway;
  if (gateway === link_local_gateway) return;
  if (/^fe[89ab].:/i.test(gateway))
    await run('ip', 'address', 'replace', `${gateway}/64`, 'dev', tap, 'nodad');
  else await run('ip', '-6', 'neighbour', 'replace', 'proxy', gateway, 'dev', tap);
}

function addressesOf(nic: NicSpec): readonly string[] {
  const all = [nic.ip ?? [], nic.more_ips ?? []].flat();
  if (all.length === 0)
    throw new DriverError('invalid', `NIC ${nic.index} is routed, so it needs an IP address`);
  const addresses = all.filter((address) => hasIpv6() || !address.includes(':'));
  if (addresses.length === 0)
    throw new DriverError(
      'unsupported',
      `NIC ${nic.index} has only IPv6 addresses, but this host has no IPv6`,
      'boot it without ipv6.disable=1',
    );
  return addresses;
}

const hasOwnTable = ({ link }: NicSpec): boolean => link !== '' && link !== communication_link;

const addRule = (flag: string, tap: string, { link }: NicSpec) =>
  run('ip', flag, 'rule', 'add', 'iif', tap, 'table', link);

async function attach(tap: string, nic: NicSpec): Promise<void> {
  const addresses = addressesOf(nic);
  await forget(tap);
  if (hasOwnTable(nic)) for (const { flag } of families()) await addRule(flag, tap, nic);
  await route(tap, nic, addresses);
}

/**
 * Sets up the tap's settings, addresses and routes, but not its routing rules. It may be repeated without
 * interrupting traffic.
 */
async function route(tap: string, nic: NicSpec, addresses: readonly string[]): Promise<void> {
  if (nic.link === communication_link) return attachToHost(tap, addresses);
  for (const { conf, proxy } of families())
    for (const setting of [proxy, 'forwarding']) await writeFile(`${conf}/${tap}/${setting}`, '1');
  await run('ip', 'link', 'set', 'dev', tap, 'up');
  if (addresses.some((address) => address.includes(':'))) await answerAsGateway6(tap, nic);
  for (const address of addresses)
    await run('ip', 'route', 'replace', address, 'dev', tap, 'table', nic.link || 'main', 'proto', 'static');
}

interface Settings {
  readonly interface: string;
  readonly family: string;
  readonly forwarding: boolean;
  readonly proxy_neigh: boolean;
}

async function hasSettings(tap: Device, { link }: NicSpec, host: Listing): Promise<boolean> {
  const all = (await host.rows<Settings>('ip', 'netconf show', 'interface')).get(tap.ifname) ?? [];
  if (link !== communication_link)
    return all.every(({ forwarding, proxy_neigh }) => forwarding && proxy_neigh);
  const has_ipv6 = tap.addr_info.some(({ local }) => local.includes(':'));
  return !has_ipv6 && !all.some(({ family, forwarding }) => family === 'inet' && forwarding);
}

async function isGateway(tap: Device, nic: NicSpec, host: Listing): Promise<boolean> {
  if (nic.link === communication_link) return hasAddress(tap, communication_address);
  if (!addressesOf(nic).some((address) => address.includes(':'))) return true;
  if (!hasAddress(tap, link_local_gateway)) return false;
  const gateway = canonical(nic.network?.gateway6 ?? link_local_gateway);
  if (hasAddress(tap, gateway)) return true;
  const proxies = await host.rows<{ dst: string; dev: string }>('ip', '-6 neighbour show proxy', 'dev');
  return proxies.get(tap.ifname)?.some(({ dst }) => canonical(dst) === gateway) === true;
}

async function hasRoute(address: string, nic: NicSpec, host: Listing): Promise<boolean> {
  const command = `${address.includes(':') ? -6 : -4} route show table ${hasOwnTable(nic) ? nic.link : 'main'} proto static`;
  // Listing a table fails if it has never had a route.
  const routes = await host.rows<{ dst: string; dev?: string }>('ip', command, 'dst').catch(() => null);
  // Accept a route to any guest's tap. If two guests have the same address, the route stays with the guest
  // that got it last.
  return routes?.get(canonical(address))?.some(({ dev = '' }) => isGuestInterface({ ifname: dev })) === true;
}

async function whatIsMissing(tap: Device, nic: NicSpec, host: Listing): Promise<string | null> {
  if (!isUp(tap)) return `${tap.ifname} was down`;
  for (const address of addressesOf(nic))
    if (!(await hasRoute(address, nic, host))) return `its route to ${address} was removed`;
  if (!(await hasSettings(tap, nic, host))) return 'its forwarding settings were changed';
  return (await isGateway(tap, nic, host)) ? null : 'its gateway address was removed';
}

async function inspect(tap: Device, nic: NicSpec, host: Listing): Promise<readonly Fault[]> {
  const { ifname } = tap;
  const faults: Fault[] = [];
  for (const { flag } of hasOwnTable(nic) ? await host.once('families', async () => families()) : []) {
    const rules = await host.rows<{ iif: string }>('ip', `${flag} rule show table ${nic.link}`, 'iif');
    if (!rules.has(ifname))
      faults.push({
        text: `its IPv${flag[1]} routing rule was removed`,
        restore: () => addRule(flag, ifname, nic),
      });
  }
  if (tap.master !== undefined)
    faults.push({
      text: `it was on ${tap.master}`,
      restore: () => run('ip', 'link', 'set', 'dev', ifname, 'nomaster'),
    });
  const text = await whatIsMissing(tap, nic, host);
  return text === null ? faults : [...faults, { text, restore: () => route(ifname, nic, addressesOf(nic)) }];
}

export function createRoutedNetworkDriver(options: TapOptions = {}): NetworkDriver {
  return createTapDriver({ mode: 'routed', attracts: true, check, attach, inspect, forget }, options);
}
