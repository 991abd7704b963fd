/**
 * The cluster parameter `reserved_lvs`: regular expressions for logical volumes that `cluster verify` does
 * not report.
 */

import { RE2JS } from 're2js';

/** Returns an error message, or null if the pattern is valid. */
export function checkVolumePattern(pattern: string): string | null {
  try {
    RE2JS.compile(pattern);
    return null;
  } catch (error) {
    return `invalid regular expression ${JSON.stringify(pattern)}: ${(error as Error).message}`;
  }
}

/** As in Ganeti, a pattern must match all of `GROUP/VOLUME`. */
export function reservedBy(patterns: readonly string[] = []): (id: string) => boolean {
  const compiled = patterns.map((pattern) => RE2JS.compile(pattern));
  return (id) => compiled.some((pattern) => pattern.matches(id));
}
