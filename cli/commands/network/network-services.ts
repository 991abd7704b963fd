/**
 * The options of `network add` and `network modify` for packet filters, DHCP and DNS, and private (VXLAN
 * overlay) networks.
 */

import type { Command } from 'commander';
import { collect } from '../../options/collect.ts';
import { usageError } from '../../runtime/exit-status.ts';

export interface ServiceOptions {
  readonly firewall?: readonly string[];
  readonly sourceCheck?: boolean;
  readonly dhcp?: boolean;
  readonly dnsServers?: readonly string[];
  readonly dnsDomain?: string;
  readonly mtu?: string;
  readonly nat?: boolean;
  readonly overlay?: boolean;
  readonly addForward?: readonly string[];
  readonly removeForward?: readonly string[];
}

export function addServiceOptions(command: Command): Command {
  return command
    .option(
      '--firewall <firewalls>',
      'security groups of all its NICs, separated by commas, or `none`',
      collect,
    )
    .option(
      '--source-check',
      'let guests send only from their own MAC and IP addresses (default on a private network)',
    )
    .option('--no-source-check', 'let guests send from any address')
    .option('--dhcp', 'give guests their addresses by DHCP, and resolve the names of instances')
    .option('--no-dhcp', 'do not serve DHCP and DNS')
    .option(
      '--dns-servers <addresses>',
      'name servers for all other names, separated by commas; `none` uses those of each host',
      collect,
    )
    .option(
      '--dns-domain <domain>',
      'domain of the instances’ names; `none` restores the default, which is internal',
    )
    .option('--mtu <bytes>', 'MTU of the guests, or `default`')
    .option('--nat', 'let a private network reach the outside through the address of each host')
    .option('--no-nat', 'turn NAT off');
}

function listOrNone(texts: readonly string[]): readonly string[] {
  return texts.join() === 'none'
    ? []
    : texts.flatMap((text) => text.split(/[,+]/)).filter((item) => item !== '');
}

function readMtu(text: string): number {
  if (text === 'default' || text === 'none') return 0;
  if (!/^\d+$/.test(text) || Number(text) < 1_280 || Number(text) > 65_000)
    throw usageError(`--mtu: "${text}" is not a number from 1280 to 65000`, '--mtu 1450 or --mtu default');
  return Number(text);
}

/** Converts the options into opcode parameters. A parameter is undefined if its option was not given. */
export function serviceParameters(options: ServiceOptions): Record<string, unknown> {
  return {
    skein_firewall: options.firewall && listOrNone(options.firewall),
    skein_source_check: options.sourceCheck,
    skein_dhcp: options.dhcp,
    skein_dns_servers: options.dnsServers && listOrNone(options.dnsServers),
    skein_dns_domain: options.dnsDomain === 'none' ? '' : options.dnsDomain,
    skein_mtu: options.mtu === undefined ? undefined : readMtu(options.mtu),
    skein_nat: options.nat,
    skein_overlay: options.overlay,
    skein_add_forwards: options.addForward,
    skein_remove_forwards: options.removeForward,
  };
}
