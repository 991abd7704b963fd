/**
 * Represents IP addresses as numbers, and sets of addresses as ranges, so that the cost of a pool does not
 * depend on its size. IPv4 addresses are mapped into the IPv6 space (`::ffff:0:0/96`, RFC 4291, section
 * 2.5.5.2), so that one number type covers both families. The functions have no side effects.
 */
import { isIP, isIPv4 } from 'node:net';

/** A range of addresses that includes both `first` and `last`. */
export interface Range {
  readonly first: bigint;
  readonly last: bigint;
}

const mapped: Range = { first: 0xffff_0000_0000n, last: 0xffff_ffff_ffffn };

export function isIPv4Value(value: bigint): boolean {
  return value >= mapped.first && value <= mapped.last;
}

/** Converts an address to a number. Returns null if the text is not an IP address. */
export function addressValue(text: string): bigint | null {
  if (isIP(text) === 0 || text.includes('%')) return null;
  if (isIPv4(text)) return mapped.first + bytesValue(text);
  const dotted = /[^:]+\.[^:]+$/.exec(text)?.[0];
  const tail = dotted === undefined ? '' : bytesValue(dotted).toString(16).padStart(8, '0');
  const hex = dotted === undefined ? text : text.slice(0, -dotted.length) + tail.replace(/.{4}/, '$&:');
  const [head = '', rest] = hex.split('::');
  const groups = (part: string): string[] => (part === '' ? [] : part.split(':'));
  const [before, after] = [groups(head), groups(rest ?? '')];
  const zeros = Array.from({ length: 8 - before.length - after.length }, () => '0');
  const all = [...before, ...zeros, ...after];
  return BigInt(`0x${all.map((group) => group.padStart(4, '0')).join('')}`);
}

function bytesValue(dotted: string): bigint {
  return dotted.split('.').reduce((value, byte) => value * 256n + BigInt(byte), 0n);
}

/** Formats an address in its canonical form, which for IPv6 is that of RFC 5952. */
export function addressText(value: bigint): string {
  if (isIPv4Value(value)) {
    const number = Number(value - mapped.first);
    return [24, 16, 8, 0].map((shift) => (number >>> shift) & 255).join('.');
  }
  const groups = value.toString(16).padStart(32, '0').match(/.{4}/g)!;
  const text = groups.map((group) => group.replace(/^0{1,3}/, '')).join(':');
  // `::` replaces the longest run of zero groups, or the first one if several are equally long. It never
  // replaces a single group.
  const [longest] = [...text.matchAll(/\b0(:0)+\b/g)].sort((a, b) => b[0].length - a[0].length);
  if (longest === undefined) return text;
  const before = text.slice(0, longest.index).replace(/:$/, '');
  const after = text.slice(longest.index + longest[0].length).replace(/^:/, '');
  return `${before}::${after}`;
}

/**
 * Returns the addresses of the prefix `ADDRESS/LENGTH`. Returns null if the text is not a prefix, or if it
 * has host bits set.
 */
export function prefixRange(text: string): Range | null {
  const [address = '', length = '', ...more] = text.split('/');
  const first = addressValue(address);
  if (first === null || more.length > 0 || !/^\d{1,3}$/.test(length)) return null;
  const host_bits = (isIPv4(address) ? 32 : 128) - Number(length);
  if (host_bits < 0) return null;
  const size = 1n << BigInt(host_bits);
  return first % size === 0n ? { first, last: first + size - 1n } : null;
}

/** Returns an address or a prefix in its canonical form. */
export function canonical(text: string): string {
  const [address = '', length] = text.split('/');
  const value = addressValue(address);
  if (value === null) return text;
  return length === undefined ? addressText(value) : `${addressText(value)}/${Number(length)}`;
}

/** Parses `ADDRESS`, `FIRST-LAST` or `ADDRESS/LENGTH`. Returns null for any other text. */
export function parseRange(text: string): Range | null {
  if (text.includes('/')) return prefixRange(text);
  const ends = text.split('-');
  const first = addressValue(ends[0]!);
  const last = ends.length === 1 ? first : addressValue(ends[1]!);
  if (first === null || last === null || ends.length > 2) return null;
  return last >= first && isIPv4Value(first) === isIPv4Value(last) ? { first, last } : null;
}

export function rangeText({ first, last }: Range): string {
  return first === last ? addressText(first) : `${addressText(first)}-${addressText(last)}`;
}

export function contains(range: Range | null, inner: Range): boolean {
  return range !== null && range.first <= inner.first && inner.last <= range.last;
}

/**
 * Sorts the ranges and merges those that overlap or touch, so that each set of addresses has exactly one
 * representation.
 */
export function united(ranges: readonly Range[]): readonly Range[] {
  const result: Range[] = [];
  for (const range of [...ranges].sort((a, b) => (a.first < b.first ? -1 : a.first > b.first ? 1 : 0))) {
    const before = result.at(-1);
    if (before === undefined || range.first > before.last + 1n) result.push(range);
    else if (range.last > before.last) result[result.length - 1] = { first: before.first, last: range.last };
  }
  return result;
}

/** Returns the parts of `ranges` that are not in `taken`, in ascending order. */
export function without(ranges: readonly Range[], taken: readonly Range[]): readonly Range[] {
  const holes = united(taken);
  const left: Range[] = [];
  let next = 0;
  for (const { first, last } of united(ranges)) {
    let from = first;
    while (next < holes.length && holes[next]!.last < from) next++;
    for (let at = next; at < holes.length && holes[at]!.first <= last; at++) {
      const hole = holes[at]!;
      if (hole.first > from) left.push({ first: from, last: hole.first - 1n });
      from = hole.last + 1n;
    }
    if (from <= last) left.push({ first: from, last });
  }
  return left;
}

/**
 * Returns the first range that does not end before `address`, or null. The ranges must be sorted and merged
 * by {@link united}.
 */
export function rangeFrom(ranges: readonly Range[], address: bigint): Range | null {
  let [low, high] = [0, ranges.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (ranges[middle]!.last < address) low = middle + 1;
    else high = middle;
  }
  return ranges[low] ?? null;
}

export function countOf(ranges: readonly Range[]): bigint {
  return ranges.reduce((sum, { first, last }) => sum + last - first + 1n, 0n);
}

/**
 * The placeholders that request the next free address of a network: `pool4` for IPv4, `pool6` for IPv6, and
 * `pool` for IPv4 if the network has it and otherwise IPv6.
 */
export const address_wishes = ['pool', 'pool4', 'pool6'] as const;
