/**
 * Parses the pcap stream that `tcpdump -i nflog` writes. The packets in it are untrusted, so they may be
 * truncated anywhere. This module does no I/O.
 */
import { addressText } from '../../../config/networks/addresses.ts';
import { type PacketHeaders, port_indexes } from './types.ts';

export interface LoggedPacket extends PacketHeaders {
  readonly mark: number;
}

type Decoded = Partial<PacketHeaders>;

const file_header_bytes = 24;
const record_header_bytes = 16;
/** The numbers of `enum nfulnl_attr_type`. */
const attribute = { header: 1, mark: 2, device: 4, bridge_port: 6, mac: 8, payload: 9 };

const ipv4At = (bytes: Buffer, at: number): string => bytes.subarray(at, at + 4).join('.');
const ipv6At = (bytes: Buffer, at: number): string =>
  addressText(BigInt(`0x${bytes.toString('hex', at, at + 16)}`));

function transport(ip_protocol: number, bytes: Buffer | null): Decoded {
  if (bytes === null || bytes.length < 4) return { ip_protocol };
  if ([1, 58].includes(ip_protocol)) return { ip_protocol, icmp_type: bytes[0]! };
  if (![6, 17, 132].includes(ip_protocol)) return { ip_protocol };
  return { ip_protocol, source_port: bytes.readUInt16BE(0), destination_port: bytes.readUInt16BE(2) };
}

function behindExtensions(next: number, bytes: Buffer): Decoded {
  if (![0, 43, 44, 60].includes(next) || bytes.length < 8) return transport(next, bytes);
  const is_fragment = next === 44;
  if (is_fragment && bytes.readUInt16BE(2) >> 3 > 0) return transport(bytes[0]!, null);
  return behindExtensions(bytes[0]!, bytes.subarray(is_fragment ? 8 : 8 * (bytes[1]! + 1)));
}

export function decodePayload(ether_type: number, bytes: Buffer): Decoded {
  if (ether_type === 0x0806 && bytes.length >= 28)
    return { source: ipv4At(bytes, 14), destination: ipv4At(bytes, 24) };
  if (ether_type === 0x86dd && bytes.length >= 40)
    return {
      source: ipv6At(bytes, 8),
      destination: ipv6At(bytes, 24),
      ...behindExtensions(bytes[6]!, bytes.subarray(40)),
    };
  if (ether_type !== 0x0800 || bytes.length < 20) return {};
  const is_later_fragment = (bytes.readUInt16BE(6) & 0x1fff) > 0;
  const rest = is_later_fragment ? null : bytes.subarray(4 * (bytes[0]! & 0xf));
  return { source: ipv4At(bytes, 12), destination: ipv4At(bytes, 16), ...transport(bytes[9]!, rest) };
}

/**
 * Decodes one pcap record of the kernel's packet log. Its lengths and times have the byte order of the host,
 * and its values have that of the network.
 */
function decodeRecord(record: Buffer): LoggedPacket {
  const values = new Map<number, Buffer>();
  for (let at = record_header_bytes + 4; at + 4 <= record.length;) {
    const length = Math.max(4, record.readUInt16LE(at));
    values.set(record.readUInt16LE(at + 2), record.subarray(at + 4, at + length));
    at += (length + 3) & ~3;
  }
  const word = (type: number): number =>
    values.get(type)?.length === 4 ? values.get(type)!.readUInt32BE() : 0;
  const ether_type = word(attribute.header) >>> 16;
  const entered_by = [attribute.device, attribute.bridge_port].map(word);
  return {
    time: record.readUInt32LE(0) + Math.floor(record.readUInt32LE(4) / 1000) / 1000,
    mark: word(attribute.mark),
    direction: entered_by.includes(port_indexes.guest) ? 'out' : 'in',
    ether_type,
    source_mac: values.get(attribute.mac)?.toString('hex', 4, 10).match(/../g)?.join(':') ?? null,
    source: null,
    destination: null,
    ip_protocol: null,
    source_port: null,
    destination_port: null,
    icmp_type: null,
    ...decodePayload(ether_type, values.get(attribute.payload) ?? Buffer.alloc(0)),
  };
}

/** Returns a function that takes the next bytes of the stream, and returns the packets that they complete. */
export function createPacketReader(): (chunk: Buffer) => readonly LoggedPacket[] {
  let unread = Buffer.alloc(0);
  let start = file_header_bytes;
  return (chunk) => {
    unread = Buffer.concat([unread, chunk]);
    const packets: LoggedPacket[] = [];
    while (unread.length >= start + record_header_bytes) {
      const end = start + record_header_bytes + unread.readUInt32LE(start + 8);
      if (unread.length < end) break;
      packets.push(decodeRecord(unread.subarray(start, end)));
      unread = unread.subarray(end);
      start = 0;
    }
    return packets;
  };
}
