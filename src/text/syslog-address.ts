/** The address of a syslog server. It takes no host names, so that forwarding never waits for DNS. */
import * as z from 'zod';

export interface SyslogAddress {
  readonly tcp: boolean;
  readonly host: string;
  readonly port: number;
}

export const syslog_address_hint = 'expected udp://IP[:PORT] or tcp://IP[:PORT], such as tcp://192.0.2.9:514';

/** Returns null if the text is no such address. */
export function parseSyslogAddress(url: string): SyslogAddress | null {
  const [, scheme, ipv4, ipv6 = '', digits = '514'] =
    /^(udp|tcp):\/\/(?:([\d.]+)|\[([\da-fA-F:]+)\])(?::(\d+))?$/.exec(url) ?? [];
  const [host, port] = [ipv4 ?? ipv6, Number(digits)];
  const is_ip = (ipv4 ? z.regexes.ipv4 : z.regexes.ipv6).test(host);
  return is_ip && port >= 1 && port <= 65_535 ? { tcp: scheme === 'tcp', host, port } : null;
}
