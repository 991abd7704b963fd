/**
 * The opcode parameters for a network's packet filters, DHCP, DNS, MTU and NAT. They affect the hosts and
 * other guests, so an API client needs the permission `cluster:modify` to set them.
 */

import type { Network } from '../../../config/model.ts';
import { checkHostName, checkIp, normalizeName } from '../../../config/validate.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { flag, integer, listOf, name, nullable, type Parsed, text, wrongInput } from '../../params.ts';
import { none } from './network-spec.ts';

const mtu = integer(1_280, 65_000);

export const service_params = {
  skein_firewall: nullable(listOf(name, 16)),
  skein_source_check: nullable(flag),
  skein_dhcp: nullable(flag),
  skein_dns_servers: nullable(listOf(name, 8)),
  skein_dns_domain: nullable(text),
  skein_mtu: nullable({
    ...integer(0, 65_000),
    expected: `${mtu.expected}, or 0 for the default`,
    read: (value: unknown) => (value === 0 ? 0 : mtu.read(value)),
  }),
  skein_nat: nullable(flag),
};

export type Services = Pick<
  Network,
  'firewall' | 'source_check' | 'dhcp' | 'dns_servers' | 'dns_domain' | 'mtu' | 'nat'
>;

/** Returns the fields that are given. An empty domain and an MTU of 0 stand for the defaults. */
export function readServices(given: Parsed<typeof service_params>): Services {
  const { skein_dns_domain: domain, skein_dns_servers: dns_servers } = given;
  const dns_domain = domain === none ? '' : domain && normalizeName(domain);
  const wrong_domain = dns_domain ? checkHostName(dns_domain) : null;
  if (wrong_domain)
    throw wrongInput(`invalid DNS domain: ${wrong_domain}`, invalidParameter('skein_dns_domain'));
  const wrong_server = dns_servers?.map((server) => checkIp(server)).find((problem) => problem !== null);
  if (wrong_server)
    throw wrongInput(`invalid DNS server: ${wrong_server}`, invalidParameter('skein_dns_servers'));
  const fields = {
    firewall: given.skein_firewall,
    source_check: given.skein_source_check,
    dhcp: given.skein_dhcp,
    dns_servers,
    dns_domain,
    mtu: given.skein_mtu,
    nat: given.skein_nat,
  };
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== null));
}
