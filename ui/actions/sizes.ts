/** Parses and formats the text of size fields, which is a number, a space and a unit, such as `128 MiB`. */

export const size_units: Readonly<Record<string, number>> = { MiB: 1, GiB: 1024, TiB: 1024 ** 2 };

/** Returns MiB, or null if the size is missing or invalid. The number may have a decimal point or comma. */
export function parseSize(text: string): number | null {
  const [, amount, unit] = /^\s*(\d{1,9}(?:[.,]\d+)?)\s+([MGT]iB)$/.exec(text) ?? [];
  return (amount && Math.round(Number(amount.replace(',', '.')) * size_units[unit!]!)) || null;
}

/** Uses the largest unit that gives a whole number. */
export function sizeText(size_mib: number): string {
  const [unit, factor] = Object.entries(size_units).findLast(
    ([, each]) => size_mib >= each && size_mib % each === 0,
  ) ?? ['MiB', 1];
  return `${size_mib / factor} ${unit}`;
}

export const isBlankSize = (text: string): boolean => /^\s*([MGT]iB)?$/.test(text);
