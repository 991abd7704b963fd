/** The address at which this node serves the manual. */
import { formatHostPort } from '../../../text/host-port.ts';
import { manual_path } from '../../../text/runbooks.ts';
import type { RapiOptions } from '../agent-options.ts';

/**
 * Returns null if the node has no web interface. The URL has an IP address, because a node's name need not be
 * in the DNS.
 */
export function manualUrl(
  rapi: Pick<RapiOptions, 'host' | 'port' | 'ssl'> | null | undefined,
  primary_ip: string | undefined,
): string | null {
  if (!rapi) return null;
  const host = ['0.0.0.0', '::'].includes(rapi.host) ? primary_ip : rapi.host;
  if (!host) return null;
  return `${rapi.ssl ? 'https' : 'http'}://${formatHostPort({ host, port: rapi.port })}${manual_path}`;
}
