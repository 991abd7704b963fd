/**
 * Chooses the proxy for a server outside the cluster, from the variables that curl reads and by its rules.
 */

import { BlockList, isIP } from 'node:net';

export interface ProxyServer {
  readonly scheme: 'http' | 'https' | 'socks5';
  readonly host: string;
  readonly port: number;
  /** `USER:PASSWORD` with percent escapes, or empty. */
  readonly login: string;
}

export const hostOf = ({ hostname }: URL): string => hostname.replace(/^\[|\]$/g, '');
export const portOf = ({ port, protocol }: URL): number => Number(port || (protocol === 'https:' ? 443 : 80));
export const isLoopback = ({ hostname }: URL): boolean => /^(localhost|127\.[\d.]+|\[::1\])$/.test(hostname);

function isExempt(host: string, entry: string): boolean {
  if (entry === '*') return true;
  const version = isIP(host);
  if (version === 0) return `.${host.replace(/\.$/, '')}`.endsWith(`.${entry.replace(/^\*?\.|\.$/g, '')}`);
  const [family, most_bits] = version === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
  const [, address = '', bits = most_bits] = /^\[?([^\]/]+)\]?(?:\/(\d+))?$/.exec(entry) ?? [];
  if (isIP(address) !== version || Number(bits) > most_bits) return false;
  const network = new BlockList();
  network.addSubnet(address, Number(bits), family);
  return network.check(host, family);
}

/**
 * @param name The name to use for the URL in an error message, because the URL itself may contain a password.
 */
export function parseProxy(text: string, name: string): ProxyServer {
  const [, given = 'http', rest] = /^(?:(\w+):\/\/)?(.*)$/.exec(text.trim()) ?? [];
  const scheme = given.toLowerCase().replace('socks5h', 'socks5');
  // Parse it with a dummy scheme. With `http`, the parser would drop an explicit port 80, which is not the
  // default port of a proxy.
  const url = URL.parse(`proxy://${rest}`);
  if (!url?.hostname || (scheme !== 'http' && scheme !== 'https' && scheme !== 'socks5'))
    throw new Error(`${name} in the agent's environment is invalid: expected an http, https or socks5 URL`);
  return {
    scheme,
    host: hostOf(url),
    port: Number(url.port || (scheme === 'https' ? 443 : 1080)),
    login: url.username && `${url.username}:${url.password}`,
  };
}

export const proxyUrl = ({ scheme, login, host, port }: ProxyServer): string =>
  `${scheme}://${login && `${login}@`}${isIP(host) === 6 ? `[${host}]` : host}:${port}`;

/** Null for a direct connection. */
export function proxyFor(url: URL, env: NodeJS.ProcessEnv = process.env): ProxyServer | null {
  const own = url.protocol === 'https:' ? ['https_proxy', 'HTTPS_PROXY'] : ['http_proxy'];
  const name = [...own, 'all_proxy', 'ALL_PROXY'].find((each) => env[each]);
  if (name === undefined || isLoopback(url)) return null;
  const exempt = (env['no_proxy'] || env['NO_PROXY'] || '').toLowerCase().split(/[\s,]+/);
  return exempt.some((entry) => isExempt(hostOf(url), entry)) ? null : parseProxy(env[name] ?? '', name);
}
