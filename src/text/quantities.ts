/** Numbers with their units, for messages. */

export const bytes_per_mib = 1 << 20;

/** `1 disk`, `2 disks`. The noun must form its plural with an s. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/** `850 ms` below one second, and `4.2 s` from there on. */
export function seconds(ms: number): string {
  return Math.round(ms) < 1000 ? `${Math.round(ms)} ms` : `${Math.round(ms / 100) / 10} s`;
}
