/** The types of ICMP messages, which have different numbers in IPv4 and IPv6. */
import { shown } from '../store/refused.ts';

export const icmp4 = 1;
export const icmp6 = 58;

type Row = readonly [name: string, ipv4: number | null, ipv6: number | null, ...aliases: string[]];

/** Rules are stored with these names, so adding a name for another type number needs a new feature level. */
const rows: readonly Row[] = [
  ['echo-request', 8, 128, 'ping', 'echo'],
  ['echo-reply', 0, 129, 'pong'],
  ['destination-unreachable', 3, 1, 'unreachable'],
  ['packet-too-big', null, 2],
  ['time-exceeded', 11, 3, 'ttl-exceeded'],
  ['parameter-problem', 12, 4],
  ['source-quench', 4, null],
  ['redirect', 5, 137, 'nd-redirect'],
  ['router-solicitation', 10, 133, 'nd-router-solicit'],
  ['router-advertisement', 9, 134, 'nd-router-advert'],
  ['neighbor-solicitation', null, 135, 'neighbour-solicitation', 'nd-neighbor-solicit'],
  ['neighbor-advertisement', null, 136, 'neighbour-advertisement', 'nd-neighbor-advert'],
  ['timestamp-request', 13, null, 'timestamp'],
  ['timestamp-reply', 14, null],
  ['address-mask-request', 17, null],
  ['address-mask-reply', 18, null],
];

const numberIn = (protocol: number, row: Row): number | null => (protocol === icmp4 ? row[1] : row[2]);

export const isIcmp = (protocol: number): boolean => protocol === icmp4 || protocol === icmp6;

/** The kernel tracks these requests and their replies as connections. Other types are single messages. */
export const opensConnection = (protocol: number, type: number): boolean =>
  (protocol === icmp4 ? [8, 13, 15, 17] : [128, 139]).includes(type);

export const icmpTypeName = (protocol: number, type: number): string =>
  rows.find((row) => numberIn(protocol, row) === type)?.[0] ?? String(type);

/**
 * Returns the number of a type that is given in its stored spelling, or null if this version of ICMP does not
 * have the type.
 */
export function icmpTypeNumber(protocol: number, type: string): number | null {
  const row = rows.find(([name]) => name === type);
  return row ? numberIn(protocol, row) : Number(type);
}

/**
 * Returns the stored spelling of an ICMP type. A numeric type is interpreted according to the first of the
 * protocols.
 * @throws RangeError
 */
export function parseIcmpType(protocols: readonly number[], typed: string): string {
  const word = typed.toLowerCase();
  if (/^\d{1,3}$/.test(word) && Number(word) <= 255) return icmpTypeName(protocols[0]!, Number(word));
  const known = rows.filter((row) => protocols.some((protocol) => numberIn(protocol, row) !== null));
  const found = known.find((row) => row.includes(word));
  if (found) return found[0];
  throw new RangeError(
    `${shown(typed)} is not an ICMP type of this protocol: expected ${known.map(([name]) => name).join(', ')} or a number up to 255`,
  );
}
