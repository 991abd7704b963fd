/** The address of a node's BMC. Pure. */
import type { Bmc } from './tables.ts';

export const default_bmc_ports = { ipmi: 623, redfish: 443 } as const;

type Address = Pick<Bmc, 'protocol' | 'host' | 'port' | 'system'>;

const ownPort = ({ protocol, port }: Address): number | null =>
  port === default_bmc_ports[protocol] ? null : port;

/** It has no secret, and stands for the BMC wherever the path of an out-of-band script would. */
export function bmcUrl(bmc: Address): string {
  const { protocol, host, port, system = '' } = bmc;
  return `${protocol}://${host.includes(':') ? `[${host}]` : host}${ownPort(bmc) === null ? '' : `:${port}`}${system}`;
}

/**
 * Whether both switch the same machine. A BMC answers IPMI and Redfish on their usual ports. Other ports are
 * how one address serves several machines, and so are the systems of one Redfish service.
 */
export function isSameBmc(a: Omit<Bmc, 'password'>, b: Omit<Bmc, 'password'>): boolean {
  if ((a.ip !== b.ip && a.host !== b.host) || ownPort(a) !== ownPort(b)) return false;
  return a.system === undefined || b.system === undefined || a.system === b.system;
}
