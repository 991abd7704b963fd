/** Builds Ethernet frames as hexadecimal text, including those that an honest guest never sends. */
import { addressValue } from '../../../src/config/networks/addresses.ts';

const word = (value) => value.toString(16).padStart(4, '0');
const bare = (mac) => mac.replaceAll(':', '');
const address = (text) =>
  addressValue(text)
    .toString(16)
    .padStart(32, '0')
    .slice(text.includes(':') ? 0 : 24);

export const ethernet = (from, to, rest) => bare(to) + bare(from) + rest;
export const tagged = (rest) => `8100000a${rest}`;
export const arp = (mac, ip, tail) =>
  `08060001080006040002${bare(mac)}${address(ip)}${'00'.repeat(10)}${tail}`;
export const udp = (from, to, tail) => [
  '11',
  `${word(from)}${word(to)}${word(8 + tail.length / 2)}0000${tail}`,
];
export const icmp6 = (type, target, tail) => [
  '3a',
  `${type.toString(16)}${'00'.repeat(7)}${address(target)}${tail}`,
];
export const behindOptions = ([protocol, body]) => ['3c', `${protocol}00010400000000${body}`];

export function ip(from, [protocol, body]) {
  const bytes = body.length / 2;
  if (from.includes(':'))
    return `86dd60000000${word(bytes)}${protocol}ff${address(from)}${address('fd00:1::2')}${body}`;
  const header = (checksum) =>
    `4500${word(20 + bytes)}0000000040${protocol}${word(checksum)}${address(from)}${address('10.0.0.2')}`;
  const sum = header(0)
    .match(/.{4}/g)
    .reduce((total, each) => total + Number.parseInt(each, 16), 0);
  return `0800${header(0xffff - (sum % 0xffff))}${body}`;
}
