/** Builds the test frames of the check of bridges, and sends them on the host's interfaces. */
import { createHash } from 'node:crypto';
import { steadyMs } from '../process/steady-clock.ts';
import { run } from './host-commands.ts';

/** How long the frames get to arrive. Open vSwitch needs that long to learn from the flows in its cache. */
export const arrival_ms = 1_000;

/** 192.0.0.8 in hexadecimal. RFC 7600 reserves this address, so no host has it. */
const unused_address = 'c0000008';
const arp_request = 1;
/**
 * RFC 5494 reserves this operation for experiments. A bond in the mode balance-alb sends the host's ARP
 * requests and replies from the addresses of its ports in turn, but leaves other operations alone.
 */
const arp_experiment = 24;
const min_frame_bytes = 60;

const hex16 = (value: number): string => value.toString(16).padStart(4, '0');

/** Returns a locally administered MAC address that depends only on the text. */
export const derivedMac = (text: string): string =>
  `02${createHash('sha256').update(text).digest('hex').slice(0, 10).replace(/../g, ':$&')}`;

/** Returns a VLAN tag in hexadecimal. */
export const vlanTag = (vlan: number, protocol = '802.1Q'): string =>
  `${protocol === '802.1ad' ? '88a8' : '8100'}${hex16(vlan)}`;

/** Returns a broadcast frame in hexadecimal. The content begins with the VLAN tag or the EtherType. */
export const broadcastFrame = (mac: string, content: string): string =>
  `ffffffffffff${mac.replaceAll(':', '')}${content}`.padEnd(2 * min_frame_bytes, '0');

/**
 * Returns two ARP frames, of which one has to arrive. The first is an ordinary probe, for switches that
 * inspect ARP. Neither has a sender's IP address, so they change no neighbour's cache. Linux would count a
 * frame of an unknown EtherType as dropped, on every host and guest.
 */
export function arpFrames(mac: string, tag = ''): readonly string[] {
  const addresses = `${mac.replaceAll(':', '')}00000000ffffffffffff${unused_address}`;
  return [arp_request, arp_experiment].map((operation) =>
    broadcastFrame(mac, `${tag}0806000108000604${hex16(operation)}${addresses}`),
  );
}

/**
 * Node has no packet sockets, and arping can choose neither the operation nor a VLAN. Every Debian system has
 * Perl. The numbers are Linux's, because the modules that name them are not all installed. A frame that the
 * interface drops counts as sent, like one that a switch drops.
 */
const sender = `
my ($AF_PACKET, $SOCK_RAW, $SIOCGIFINDEX, $ENETDOWN, $ENOBUFS) = (17, 3, 0x8933, 100, 105);
socket(my $socket, $AF_PACKET, $SOCK_RAW, 0) or die "cannot open a packet socket: $!\\n";
while (my ($device, $hex) = splice(@ARGV, 0, 2)) {
  my ($request, $frame) = (pack('Z16 x24', $device), pack('H*', $hex));
  ioctl($socket, $SIOCGIFINDEX, $request) or die "cannot find $device: $!\\n";
  my $address = pack('S a2 a4 x12', $AF_PACKET, substr($frame, 12, 2), substr($request, 16, 4));
  send($socket, $frame, 0, $address) or $! == $ENETDOWN or $! == $ENOBUFS or die "cannot send on $device: $!\\n";
}`;

export interface Transmission {
  readonly device: string;
  readonly frames: readonly string[];
}

export async function transmit(transmissions: readonly Transmission[]): Promise<void> {
  const args = transmissions.flatMap(({ device, frames }) => frames.flatMap((frame) => [device, frame]));
  await run('perl', '-e', sender, '--', ...args);
}

/**
 * Lists the learned addresses, and returns a test of their ages in seconds. On a busy host the listing takes
 * seconds, in which a frame that has arrived in time must not become too old.
 */
export async function listAges<T>(
  within_ms: number,
  list: () => Promise<T>,
): Promise<{ readonly listing: T; isRecent(age_s: number): boolean }> {
  const begun_ms = steadyMs();
  const listing = await list();
  const max_age_ms = within_ms + steadyMs() - begun_ms;
  return { listing, isRecent: (age_s) => 1000 * age_s <= max_age_ms };
}
