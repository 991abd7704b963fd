/** Reads the event loop delays and lease renewals that agent-probe.cjs has recorded in the agents. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LabNode } from '../../cli/lab/lab.ts';
import type { HaParams } from '../../src/config/model.ts';
import { renewalIntervalMs } from '../../src/node/cluster/lease/node-lease.ts';

interface ProbeRecord {
  readonly at_ms: number;
  readonly blocked_ms?: number;
  readonly cpu_ms?: number;
  readonly lease_left_ms?: number;
}

/** A period of wall clock time. */
export interface Period {
  readonly from_ms: number;
  readonly to_ms: number;
}

export interface Delays {
  /** The longest time for which an event loop was blocked. */
  readonly blocked_ms: number;
  /**
   * The most CPU time that one turn of an event loop took. Unlike `blocked_ms`, it does not grow when the
   * machine is busy.
   */
  readonly cpu_ms: number;
  /** The longest time from when a lease renewal was due until the keeper learned that it was granted. */
  readonly renewal_ms: number;
}

function recordsOf({ log_dir }: LabNode): readonly ProbeRecord[] {
  const file = join(log_dir, 'probe.jsonl');
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : [];
  return lines.map((line) => JSON.parse(line) as ProbeRecord);
}

/** Returns a function that gives the worst delays of all these nodes in a period that has already ended. */
export function readDelays(nodes: readonly LabNode[], ha: HaParams): (period: Period) => Delays {
  const all = nodes.flatMap(recordsOf);
  const left_when_due_ms = ha.lease_ms - renewalIntervalMs(ha);
  return ({ from_ms, to_ms }) => {
    const records = all.filter(({ at_ms }) => at_ms > from_ms && at_ms <= to_ms);
    const most = (pick: (record: ProbeRecord) => number): number =>
      records.reduce((found, record) => Math.max(found, pick(record)), 0);
    return {
      blocked_ms: most(({ blocked_ms = 0 }) => blocked_ms),
      cpu_ms: most(({ cpu_ms = 0 }) => cpu_ms),
      renewal_ms: most(({ lease_left_ms = left_when_due_ms }) => left_when_due_ms - lease_left_ms),
    };
  };
}

/** The most memory that the process has ever had resident. */
export function peakMemoryMib(pid: number): number {
  return Number(/^VmHWM:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) / 1024;
}
