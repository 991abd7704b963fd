/**
 * Formats decimal numbers exactly as Ganeti's htools print them. The htools round the shortest decimal
 * representation of a number, with ties to the even digit. JavaScript's `toFixed` rounds the binary value
 * instead.
 */

/** Formats a number with `digits` digits after the decimal point, like `%.8f`. */
export function fixed(value: number, digits: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'NaN' : value < 0 ? '-Infinity' : 'Infinity';
  const sign = value < 0 || Object.is(value, -0) ? '-' : '';
  const { mantissa, exponent } = shortest(Math.abs(value));
  // Pad the digits with zeros, in front for a negative exponent and behind for a positive one.
  const all = '0'.repeat(Math.max(0, -exponent)) + mantissa + '0'.repeat(Math.max(0, exponent));
  const point = Math.max(0, exponent) + 1;
  const rounded = roundHalfEven(all, point + digits);
  const cut = rounded.length - digits;
  const after = digits === 0 ? '' : `.${rounded.slice(cut)}`;
  return `${sign}${rounded.slice(0, cut).replace(/^0+(?=\d)/, '')}${after}`;
}

/**
 * Formats a number with as few digits as identify it, but at least one after the decimal point. Values below
 * 0.1 or from 10,000,000 upwards get an exponent.
 */
export function shortestDecimal(value: number): string {
  if (!Number.isFinite(value)) return fixed(value, 0);
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0';
  const sign = value < 0 ? '-' : '';
  const { mantissa, exponent } = shortest(Math.abs(value));
  if (exponent < -1 || exponent >= 7) {
    return `${sign}${mantissa[0] ?? '0'}.${mantissa.slice(1) || '0'}e${exponent}`;
  }
  if (exponent === -1) return `${sign}0.${mantissa}`;
  const padded = mantissa.padEnd(exponent + 1, '0');
  return `${sign}${padded.slice(0, exponent + 1)}.${padded.slice(exponent + 1) || '0'}`;
}

/** Splits a number into d.ddd × 10^exponent, with the fewest digits that still parse to the same number. */
function shortest(value: number): { readonly mantissa: string; readonly exponent: number } {
  const [mantissa = '0', exponent = '0'] = value.toExponential().split('e');
  return { mantissa: mantissa.replace('.', ''), exponent: Number(exponent) };
}

/**
 * Rounds a string of digits to `count` digits, with ties to even. A carry can add one digit. A shorter string
 * is padded with zeros.
 */
function roundHalfEven(digits: string, count: number): string {
  if (digits.length <= count) return digits.padEnd(count, '0');
  const kept = digits.slice(0, count);
  const rest = digits.slice(count);
  const half = rest[0] === '5' && /^0*$/.test(rest.slice(1));
  const odd = Number(kept.at(-1)) % 2 === 1;
  const up = half ? odd : Number(rest[0]) >= 5;
  return up ? (BigInt(kept) + 1n).toString().padStart(count, '0') : kept;
}
