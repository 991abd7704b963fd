/**
 * The part of `skein setup` that creates the network `default`, from which new guests get their addresses.
 */
import { isIP, isIPv4 } from 'node:net';
import type { OpInput } from '../../../src/config/model.ts';
import {
  addressText,
  contains,
  isIPv4Value,
  parseRange,
  type Range,
  rangeText,
  united,
  without,
} from '../../../src/config/networks/addresses.ts';
import type { Row } from '../../output/fields.ts';
import { CliError, usageError } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import { runJob } from './run-job.ts';
import type { Part, SetupOptions, Survey } from './setup-options.ts';

const network_name = 'default';
/** The answer with which guests get their addresses from the site's own DHCP server. */
export const by_dhcp = 'dhcp';

export interface GuestNetwork {
  readonly prefix: string;
  readonly subnet: Range;
  readonly range: Range;
  readonly gateway: string | undefined;
  readonly name_servers: readonly string[];
}

const isIn = (range: Range, ip: string): boolean => isIPv4(ip) && contains(range, parseRange(ip)!);

function subnetAround({ first: address }: Range, length: number): Range {
  const size = 1n << BigInt(32 - length);
  const first = address - (address % size);
  return { first, last: first + size - 1n };
}

/**
 * Completes the range of `--guest-addresses` with the subnet, gateway and name servers of this host.
 * @param taken the addresses of the cluster's other hosts, and its master IP
 * @throws CliError if the range is invalid, or contains an address that is known to be in use
 */
export function guestNetwork(options: SetupOptions, survey: Survey, taken: readonly string[]): GuestNetwork {
  const { guestAddresses: text = '', guestGateway, guestDns } = options;
  const [, ends = '', given_length] =
    /^([\d.]+-[\d.]+)(?:\/([12]?\d|30))?$/.exec(text.replace(/\s/g, '')) ?? [];
  const range = parseRange(ends);
  if (range === null || !isIPv4Value(range.first))
    throw usageError(
      `"${text}" is not a range from a lower to a higher IPv4 address`,
      `192.0.2.50-192.0.2.99, or ${by_dhcp}`,
    );
  const own = survey.links.flatMap(({ addresses }) => addresses).filter(({ ip }) => isIPv4(ip));
  const length = given_length ?? own.find(({ ip, length }) => isIn(subnetAround(range, length), ip))?.length;
  if (length === undefined)
    throw usageError(
      `${ends} is in no subnet of this host`,
      `the range with its prefix length, such as ${ends}/24`,
    );
  const subnet = subnetAround(range, Number(length));
  const prefix = `${addressText(subnet.first)}/${length}`;
  if (range.first === subnet.first || range.last >= subnet.last)
    throw usageError(`${ends} is not within the usable addresses of ${prefix}`, 'a smaller range');
  const routes = survey.links.flatMap((link) => link.routes);
  const gateway = guestGateway ?? routes.find(({ to, via }) => to === 'default' && isIn(subnet, via))?.via;
  if (gateway !== undefined && !isIn(subnet, gateway))
    throw usageError(`the gateway "${gateway}" is not an address in ${prefix}`, '');
  const name_servers = guestDns?.split(',').map((ip) => ip.trim()) ?? survey.name_servers.slice(0, 3);
  const wrong = name_servers.find((ip) => isIP(ip) === 0);
  if (wrong !== undefined) throw usageError(`the name server "${wrong}" is not an IP address`, '');
  const used = [...own.map(({ ip }) => ip), ...taken, gateway ?? '', ...name_servers].find((ip) =>
    isIn(range, ip),
  );
  if (used !== undefined) throw usageError(`${ends} contains ${used}, which is in use`, 'a range without it');
  return { prefix, subnet, range, gateway, name_servers };
}

function addOp({ prefix, subnet, range, gateway, name_servers }: GuestNetwork): OpInput {
  return {
    OP_ID: 'OP_NETWORK_ADD',
    network_name,
    network: prefix,
    gateway,
    add_reserved_ips: without([subnet], [range]).map(rangeText),
    skein_dns_servers: name_servers,
  };
}

function changeOps(row: Row, wanted: GuestNetwork, options: SetupOptions): readonly OpInput[] {
  const { prefix, subnet, range } = wanted;
  if (row.network !== prefix)
    throw new CliError(
      `the network ${network_name} has the subnet ${row.network}, not ${prefix}`,
      `skein network info ${network_name}`,
    );
  const reserved = united(
    (row.reserved_ranges as readonly string[]).flatMap((text) => parseRange(text) ?? []),
  );
  const free = without([subnet], reserved);
  // Addresses that the administrator has reserved inside the previous range stay reserved.
  const previous = free.length === 0 ? [] : [{ first: free[0]!.first, last: free.at(-1)!.last }];
  const [reserve, release] = [without(free, [range]), without([range], previous)];
  const changes = {
    ...(reserve.length > 0 && { add_reserved_ips: reserve.map(rangeText) }),
    ...(release.length > 0 && { remove_reserved_ips: release.map(rangeText) }),
    ...(options.guestGateway !== undefined && { gateway: wanted.gateway }),
    ...(options.guestDns !== undefined && { skein_dns_servers: wanted.name_servers }),
  };
  return Object.keys(changes).length === 0
    ? []
    : [{ OP_ID: 'OP_NETWORK_SET_PARAMS', network_name, ...changes }];
}

async function connectOps(session: Session): Promise<readonly OpInput[]> {
  const [cluster = {}] = await session.query('cluster', [], false, ['nicparams']);
  const { mode = 'bridged', link = 'br0', vlan = '' } = cluster.nicparams as Readonly<Record<string, string>>;
  return (await session.query('group', [], false, ['name'])).map(({ name }) => ({
    OP_ID: 'OP_NETWORK_CONNECT',
    group_name: name,
    network_name,
    network_mode: mode,
    network_link: link,
    network_vlan: vlan,
  }));
}

async function findNetwork(session: Session): Promise<Row | undefined> {
  const rows = await session.query('network', [], false, [
    'name',
    'network',
    'gateway',
    'reserved_ranges',
    'group_cnt',
    'uuid',
    'inst_list',
  ]);
  return rows.find(({ name }) => name === network_name);
}

/**
 * Returns the opcodes that move the network along with the cluster's default bridge, because a network's
 * connection overrides that default. A group that the administrator has connected to another link keeps it.
 * @throws CliError if instances use the network, whose connection then cannot change
 */
export async function reconnectOps(session: Session, from: string, to: string): Promise<readonly OpInput[]> {
  const row = from === to ? undefined : await findNetwork(session);
  if (row === undefined) return [];
  // Queries do not show the rate limits of a connection.
  const groups = (await session.call('config.get', {})).groups.flatMap(({ name, networks }) => {
    const params = networks?.[String(row.uuid)];
    return params?.['mode'] === 'bridged' && params['link'] === from ? [[name, params] as const] : [];
  });
  const [user] = row.inst_list as readonly string[];
  if (groups.length > 0 && user !== undefined)
    throw new CliError(
      `the bridge cannot change to ${to}, because instances such as ${user} use the network ${network_name} on ${from}`,
      `the same command, after you have taken their NICs out of the network; skein network info ${network_name} lists them`,
    );
  return groups.flatMap(([group_name, { vlan, rate_in, rate_out }]) => [
    { OP_ID: 'OP_NETWORK_DISCONNECT', group_name, network_name },
    // A refusal for conflicts would leave the network disconnected, and its addresses do not change.
    {
      OP_ID: 'OP_NETWORK_CONNECT',
      group_name,
      network_name,
      network_mode: 'bridged',
      network_link: to,
      network_vlan: vlan,
      skein_rate_in: rate_in,
      skein_rate_out: rate_out,
      conflicts_check: false,
    },
  ]);
}

async function confirmDhcp(session: Session): Promise<readonly string[]> {
  if ((await findNetwork(session)) === undefined)
    return ['Guests get their addresses from your DHCP server.'];
  throw new CliError(
    `guests get their addresses from the network ${network_name}, and setup removes nothing`,
    `skein network disconnect ${network_name}, then skein network remove ${network_name}`,
  );
}

export function networkPart(
  session: Session,
  options: SetupOptions,
  survey: Survey,
  taken: readonly string[],
): Part | null {
  if (options.guestAddresses === undefined) return null;
  if (options.guestAddresses === by_dhcp) return () => confirmDhcp(session);
  const wanted = guestNetwork(options, survey, taken);
  return async () => {
    const row = await findNetwork(session);
    const ops = row === undefined ? [addOp(wanted)] : changeOps(row, wanted, options);
    await runJob(session, [...ops, ...(row?.group_cnt ? [] : await connectOps(session))]);
    const gateway = (await findNetwork(session))?.gateway;
    const route = gateway ? `the gateway ${gateway}` : 'no gateway (--guest-gateway sets one)';
    return [`Guests get the addresses ${rangeText(wanted.range)}, and ${route}.`];
  };
}
