/**
 * The names that other firewalls use for protocols and ports. They are only accepted as input, so a stored
 * rule never depends on them.
 */

export const meansAll = (word: string): boolean => /^(any|all|\*)$/i.test(word);

export const protocol_aliases: ReadonlyMap<string, string> = new Map(
  Object.entries({
    all: 'any',
    '*': 'any',
    icmpv4: '1',
    icmp4: '1',
    icmpv6: '58',
    icmp6: '58',
    'ipv6-icmp': '58',
    igmp: '2',
    ipip: '4',
    ah: '51',
    ospf: '89',
    pim: '103',
    carp: 'vrrp',
  }),
);

/** Well-known ports by service name. The list is built in, because `/etc/services` differs between hosts. */
export const service_ports: ReadonlyMap<string, number> = new Map(
  Object.entries({
    ftp: 21,
    ssh: 22,
    telnet: 23,
    smtp: 25,
    dns: 53,
    domain: 53,
    tftp: 69,
    http: 80,
    www: 80,
    pop3: 110,
    ntp: 123,
    imap: 143,
    snmp: 161,
    bgp: 179,
    ldap: 389,
    https: 443,
    smb: 445,
    smtps: 465,
    syslog: 514,
    submission: 587,
    ldaps: 636,
    rsync: 873,
    imaps: 993,
    pop3s: 995,
    openvpn: 1194,
    nfs: 2049,
    mysql: 3306,
    rdp: 3389,
    postgresql: 5432,
    redis: 6379,
  }),
);

/** Splits `tcp/80`, `tcp:80` and `80/tcp` into the protocol and its ports. */
export function splitService(word: string): readonly string[] {
  return (
    /^(tcp|udp)[/:](.+)$/i.exec(word)?.slice(1) ??
    /^(.+)\/(tcp|udp)$/i.exec(word)?.slice(1).reverse() ?? [word]
  );
}
