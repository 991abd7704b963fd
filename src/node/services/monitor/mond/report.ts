/** The common format of all reports of Ganeti's monitoring agent. Pure. */
import type { CollectorName } from '../../../../config/cluster/data-collectors.ts';

export const status_codes = { good: 0, repairing: 1, unknown: 2, failed: 4 } as const;

export interface Status {
  readonly code: number;
  readonly message: string;
}

export const good: Status = { code: status_codes.good, message: '' };

export interface Collector {
  readonly name: CollectorName;
  readonly category: 'instance' | 'storage' | null;
  /** 0 for a collector of performance figures, and 1 for a collector whose data has a `status`. */
  readonly kind: 0 | 1;
  /** The report's `data`. It resolves within about a second. */
  data(): Promise<unknown>;
}

/** Combines statuses into one that has the worst code and all messages. */
export function worstOf(all: readonly Status[]): Status {
  return {
    code: all.reduce((worst, { code }) => Math.max(worst, code), 0),
    message: all.flatMap(({ message }) => message || []).join('\n'),
  };
}

/** The JSON text of a report. */
export function reportText({ name, category, kind }: Collector, data: unknown, wall_s: number): string {
  const rest = JSON.stringify({ name, version: 'B', format_version: 1, category, kind, data });
  // The time is in nanoseconds, which a JavaScript number cannot hold exactly.
  return `{"timestamp":${Math.round(wall_s * 1e6)}000,${rest.slice(1)}`;
}
