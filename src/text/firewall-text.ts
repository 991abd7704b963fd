/** Describes firewall counters and dropped packets in words, for the command line and the web interface. */

type Packet = Readonly<
  Record<'source' | 'destination' | 'source_mac' | 'icmp_type', string | null> &
    Record<'source_port' | 'destination_port', number | null> & { protocol: string }
>;

function endText(address: string, port: number | null): string {
  if (port === null) return address;
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;
}

export function packetText(packet: Packet): string {
  const { protocol, icmp_type, source, destination, source_mac } = packet;
  const kind = icmp_type === null ? protocol : `${protocol} ${icmp_type}`;
  if (source === null || destination === null) return `${kind} from ${source_mac ?? 'an unknown sender'}`;
  return `${kind} from ${endText(source, packet.source_port)} to ${endText(destination, packet.destination_port)}`;
}

export const causeText = ({
  group,
  rule,
}: {
  readonly group: string | null;
  readonly rule: string;
}): string => (group === null ? rule : `rule "${rule}" of ${group}`);

/**
 * An `allow` rule counts connections and not packets, because only the first packet of an allowed connection
 * passes the rules.
 */
export const countText = (action: string, count: number): string =>
  `${count.toLocaleString('en')} ${action === 'allow' ? 'connection' : 'packet'}${count === 1 ? '' : 's'}`;

interface Total {
  readonly group: string | null;
  readonly action: string;
  readonly rule: string;
  readonly count: number;
}

/**
 * Returns a function that gives the count of any rule as text. Rules that nothing has matched are missing
 * from `totals`, and count as 0.
 */
export function totalTexts(
  totals: readonly Total[],
): (group: string, action: string, rule: string) => string {
  const counts = new Map(
    totals.map(({ group, action, rule, count }) => [`${group} ${action} ${rule}`, count]),
  );
  return (group, action, rule) => countText(action, counts.get(`${group} ${action} ${rule}`) ?? 0);
}
