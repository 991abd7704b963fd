/** A kernel that was booted with `ipv6.disable=1` refuses every IPv6 address and setting. */
import { existsSync } from 'node:fs';

export const hasIpv6 = (): boolean => existsSync('/proc/sys/net/ipv6');

/** The arguments of `ip link set` that keep a device from getting a link-local address. */
export const noLinkLocal = (): readonly string[] => (hasIpv6() ? ['addrgenmode', 'none'] : []);

/**
 * Returns the part of a network that this host can serve, which excludes IPv6 if the host has none. A health
 * check reports what is left out.
 */
export function servedPart<T extends Readonly<Record<'network6' | 'gateway6', string | null>>>(plan: T): T {
  return hasIpv6() ? plan : { ...plan, network6: null, gateway6: null };
}

/** A server that listens on this is reached at all of the host's addresses. */
export const wildcardAddress = (): string => (hasIpv6() ? '::' : '0.0.0.0');
