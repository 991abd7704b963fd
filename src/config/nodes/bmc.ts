/**
 * Formats and compares the addresses of BMCs, the management controllers that switch a host's power. The
 * functions have no side effects.
 */
import type { Bmc } from './tables.ts';

export const default_bmc_ports = { ipmi: 623, redfish: 443 } as const;

type Address = Pick<Bmc, 'protocol' | 'host' | 'port' | 'system'>;

const ownPort = ({ protocol, port }: Address): number | null =>
  port === default_bmc_ports[protocol] ? null : port;

/**
 * Returns the BMC's URL, which contains no secret. It represents the BMC wherever the path of an out-of-band
 * script would otherwise be used.
 */
export function bmcUrl(bmc: Address): string {
  const { protocol, host, port, system = '' } = bmc;
  return `${protocol}://${host.includes(':') ? `[${host}]` : host}${ownPort(bmc) === null ? '' : `:${port}`}${system}`;
}

/**
 * Whether two BMC settings control the same machine. IPMI and Redfish on their default ports count as the
 * same BMC. One address can serve several machines, through different ports or through different systems of
 * one Redfish service.
 */
export function isSameBmc(a: Omit<Bmc, 'password'>, b: Omit<Bmc, 'password'>): boolean {
  if ((a.ip !== b.ip && a.host !== b.host) || ownPort(a) !== ownPort(b)) return false;
  return a.system === undefined || b.system === undefined || a.system === b.system;
}
