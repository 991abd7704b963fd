/** Formats a time for messages, as in `2030-01-10 02:00:00 UTC`. */
export function utcTime(time_s: number): string {
  return `${new Date(time_s * 1000).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
}
