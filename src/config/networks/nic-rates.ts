/**
 * The NIC parameters that limit a guest's traffic. They have no stored defaults, and need feature level 3.
 */

export const rate_names = ['rate_in', 'rate_out'] as const;

type RateName = (typeof rate_names)[number];

/** The rate limits in their stored form, such as `100mbit`. `none` overrides an inherited limit. */
export type RateParams = { readonly [name in RateName]?: string };

/** Seen from the guest: `in` is what it receives. An absent direction has no limit. */
export interface NicRates {
  readonly in_bit_s?: number;
  readonly out_bit_s?: number;
}

const units = { gbit: 1e9, mbit: 1e6, kbit: 1e3 } as const;
const lowest_bit_s = 64 * units.kbit;
const highest_bit_s = 100 * units.gbit;

/** Describes the valid values, for error messages. */
export const rate_grammar = 'none, or a rate from 64kbit to 100gbit with the unit kbit, mbit or gbit';

export const isRateName = (name: string): name is RateName => rate_names.some((each) => each === name);

function bitsPerSecond(text = ''): number | undefined {
  const [, amount, unit] = /^(\d+(?:\.\d+)?)([kmg]bit)$/.exec(text) ?? [];
  if (unit === undefined) return undefined;
  const bit_s = Math.round((Number(amount) * units[unit as keyof typeof units]) / units.kbit) * units.kbit;
  return bit_s >= lowest_bit_s && bit_s <= highest_bit_s ? bit_s : undefined;
}

/**
 * Converts a rate that a user has typed to its stored form. Returns null if it does not match
 * {@link rate_grammar}.
 */
export function parseRate(typed: string): string | null {
  const text = typed.toLowerCase();
  if (text === 'none' || text === '0') return 'none';
  const bit_s = bitsPerSecond(text);
  if (bit_s === undefined) return null;
  const [unit, size] = Object.entries(units).find(([, each]) => bit_s % each === 0)!;
  return `${bit_s / size}${unit}`;
}

/** Returns the NIC's limits in bits per second, or undefined if neither direction is limited. */
export function ratesIn({ rate_in, rate_out }: RateParams): NicRates | undefined {
  const [in_bit_s, out_bit_s] = [bitsPerSecond(rate_in), bitsPerSecond(rate_out)];
  if (in_bit_s === undefined && out_bit_s === undefined) return undefined;
  return { ...(in_bit_s && { in_bit_s }), ...(out_bit_s && { out_bit_s }) };
}

/** Whether a set of NIC parameters has a rate, even `none`. */
export const namesRates = (nicparams: object): boolean => Object.keys(nicparams).some(isRateName);

export function onlyRates<T>(nicparams: Readonly<Record<string, T>>): Record<string, T> {
  return Object.fromEntries(Object.entries(nicparams).filter(([name]) => isRateName(name)));
}

export function withoutRates<T>(nicparams: Readonly<Record<string, T>>): Record<string, T> {
  return Object.fromEntries(Object.entries(nicparams).filter(([name]) => !isRateName(name)));
}
