/** Formats figures and times for display. An unknown value is shown as a dash. */

type Figure = number | null | undefined;

export const unknown_value = '–';
const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

const rounded = (value: number) => String(Number(value.toFixed(Math.abs(value) < 100 ? 1 : 0)));

export function bytes(value: Figure): string {
  if (value == null) return unknown_value;
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, Math.abs(value))) / 10));
  return `${rounded(value / 1024 ** power)} ${units[power]}`;
}

export const mib = (value: Figure): string => bytes(value == null ? null : value * 1024 ** 2);

export const rate = (bytes_per_s: Figure): string =>
  bytes_per_s == null ? unknown_value : `${bytes(bytes_per_s)}/s`;

export const percent = (ratio: Figure): string =>
  ratio == null ? unknown_value : `${rounded(ratio * 100)} %`;

export function duration(seconds: Figure): string {
  if (seconds == null) return unknown_value;
  if (seconds < 1) return `${rounded(seconds * 1000)} ms`;
  if (seconds < 10) return `${rounded(seconds)} s`;
  if (seconds < 90) return `${Math.round(seconds)} s`;
  if (seconds < 90 * 60) return `${Math.round(seconds / 60)} min`;
  if (seconds < 48 * 3600) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86400)} days`;
}

const twoDigits = (...numbers: readonly number[]) => numbers.map((each) => String(each).padStart(2, '0'));

/** All times are local, on a 24-hour clock. */
export function timeOfDay(unix_s: number): string {
  const date = new Date(unix_s * 1000);
  return twoDigits(date.getHours(), date.getMinutes(), date.getSeconds()).join(':');
}

export function dateTime(unix_s: Figure): string {
  if (unix_s == null) return unknown_value;
  const date = new Date(unix_s * 1000);
  return `${twoDigits(date.getFullYear(), date.getMonth() + 1, date.getDate()).join('-')} ${timeOfDay(unix_s)}`;
}

export function ago(unix_s: Figure): string {
  if (unix_s == null) return unknown_value;
  const age_s = Date.now() / 1000 - unix_s;
  return age_s < 10 ? 'just now' : `${duration(age_s)} ago`;
}

export const plural = (count: number, noun: string): string =>
  `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;

/**
 * Makes a sentence of a message from the API, which has no capital and no full stop. A name at its start is
 * kept as it is.
 */
export const sentence = (text: string): string =>
  `${text.replace(/^(it|its|line|the|no|node|nothing) /, (word) => word.charAt(0).toUpperCase() + word.slice(1))}.`;
