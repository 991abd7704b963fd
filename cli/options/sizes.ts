/**
 * Parses and formats sizes as Ganeti's commands do, with binary units and MiB as the default unit. It also
 * parses durations.
 */
import { usageError } from '../runtime/exit-status.ts';

export type SizeUnit = 'h' | 'm' | 'g' | 't';

const factors: Readonly<Record<string, number>> = { m: 1, g: 1024, t: 1024 * 1024 };

/**
 * Parses a size such as `10g`, `512`, `1.5T` or `256mib` into MiB. It rounds up, because a disk must not be
 * smaller than requested.
 */
export function parseSize(text: string, what = 'size'): number {
  const match = /^\s*(\d+(?:\.\d+)?)\s*(?:([mgt])(?:i?b)?)?\s*$/i.exec(text);
  const value = match
    ? Math.ceil(Number(match[1]) * (factors[(match[2] ?? '').toLowerCase()] ?? 1))
    : Number.NaN;
  if (!Number.isSafeInteger(value)) {
    throw usageError(
      `${what}: invalid size "${text}"`,
      'a number with the unit m, g or t, such as 512m or 10g',
    );
  }
  return value;
}

/**
 * Formats a size. The unit `h` gives a text such as `1.5G`. Any other unit gives the bare number in that
 * unit, like Ganeti's `--units`.
 */
export function formatSize(mib: number, unit: SizeUnit): string {
  const tenth = (value: number): string => value.toFixed(1);
  switch (unit) {
    case 'm':
      return String(Math.round(mib));
    case 'g':
      return tenth(mib / 1024);
    case 't':
      return tenth(mib / (1024 * 1024));
    case 'h':
      if (mib < 1024) return `${Math.round(mib)}M`;
      if (mib < 1024 * 1024) return `${tenth(mib / 1024)}G`;
      return `${tenth(mib / (1024 * 1024))}T`;
  }
}

/** Parses a duration such as `90`, `30s`, `10m`, `2h`, `1d` or `1w` into seconds. */
export function parseDuration(text: string, what = 'time'): number {
  const match = /^(\d+)([smhdw]?)$/.exec(text.trim());
  const factor = { '': 1, s: 1, m: 60, h: 3_600, d: 86_400, w: 604_800 }[match?.[2] ?? ''] ?? Number.NaN;
  const value = match ? Number(match[1]) * factor : Number.NaN;
  if (!Number.isSafeInteger(value)) {
    throw usageError(
      `${what}: invalid duration "${text}"`,
      'a whole number with the unit s, m, h, d or w, such as 30m',
    );
  }
  return value;
}
