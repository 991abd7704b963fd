/**
 * Parses sizes as the command lines of Ganeti's htools take them: an integer with an optional unit. The
 * default unit is MiB.
 */
import { InputError, quoted } from './input-error.ts';

const kibi = 1024;
/**
 * The size of each unit in MiB. Lowercase letters (and MiB, GiB, TiB) are powers of 1024. Uppercase letters
 * (and MB, GB, TB) are powers of 1000.
 */
const in_mib: { readonly [unit: string]: number } = {
  '': 1,
  m: 1,
  g: kibi,
  t: kibi * kibi,
  M: 1e6 / kibi / kibi,
  G: 1e9 / kibi / kibi,
  T: 1e12 / kibi / kibi,
};

/**
 * Returns the size in MiB, rounded down. Throws {@link InputError}.
 * @param what The name of the value for error messages, such as `disk size`.
 */
export function parseSize(what: string, text: string): number {
  const match = /^\s*(-?\d+)\s*(.*)$/.exec(text);
  if (match === null) {
    throw new InputError(what, `Can't parse string ${quoted(text)}`, 'an integer with an optional unit');
  }
  const [, digits = '', unit = ''] = match;
  const upper = unit.toUpperCase();
  const letter = upper.endsWith('IB')
    ? unit.slice(0, 1).toLowerCase()
    : upper.length === 2 && upper.endsWith('B')
      ? upper.slice(0, 1)
      : unit;
  const factor = Object.hasOwn(in_mib, letter) ? in_mib[letter] : undefined;
  if (factor === undefined) {
    throw new InputError(
      what,
      `Unknown unit ${quoted(unit)}`,
      'm, g, t (powers of 1024) or M, G, T (powers of 1000)',
    );
  }
  const size = Math.trunc(Number(digits) * factor);
  if (size < 0) throw new InputError(what, `${quoted(text)} is negative`, 'a size of 0 or more');
  return size;
}
