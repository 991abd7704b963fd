/**
 * Measures the processor time and the memory of the processes of lab nodes. Shared pages are split between
 * the processes that use them.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { hostProcesses, processesOfHosts } from '../cli/lab/host.ts';
import type { LabNode } from '../cli/lab/lab.ts';
import { nowMs, sleep } from './clock.ts';

export interface NodeCost {
  readonly node: LabNode;
  /** Percent of one core. */
  readonly cpu_percent: number;
  /** The proportional set size at the end of the measurement. */
  readonly pss_mib: number;
}

/** Proportional set size, in MiB. */
export function pssMib(pid: number): number {
  const match = /^Pss:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'latin1'));
  if (!match) throw new Error(`/proc/${pid}/smaps_rollup names no Pss`);
  return Number(match[1]) / 1024;
}

/**
 * The time that the present threads of a process have run. The scheduler counts nanoseconds, unlike
 * `/proc/PID/stat`.
 */
export function cpuMs(pid: number): number {
  const nanoseconds = readdirSync(`/proc/${pid}/task`).map(
    (thread) =>
      unlessGone(() =>
        Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1'), 10),
      ) ?? 0,
  );
  return sum(nanoseconds) / 1e6;
}

/** The PIDs of the node's keeper, its agent and their helpers. */
export function pidsOf(node: LabNode): readonly number[] {
  return hostProcesses(node).map(({ pid }) => pid);
}

/** Watches the nodes for `seconds`. A process that begins or ends meanwhile is not counted. */
export async function measureNodes(nodes: readonly LabNode[], seconds: number): Promise<readonly NodeCost[]> {
  const reading = (pid: number) => unlessGone(() => ({ pid, used_ms: cpuMs(pid), at_ms: nowMs() }));
  const before = processesOfHosts(nodes).map((ids) => ids.flatMap(({ pid }) => reading(pid) ?? []));
  await sleep(seconds * 1000);
  const shares = before.map((processes) =>
    processes.map((first) => {
      const last = reading(first.pid);
      return last ? (100 * (last.used_ms - first.used_ms)) / (last.at_ms - first.at_ms) : 0;
    }),
  );
  return nodes.map((node, at) => ({
    node,
    cpu_percent: sum(shares[at] ?? []),
    pss_mib: sum((before[at] ?? []).map(({ pid }) => unlessGone(() => pssMib(pid)) ?? 0)),
  }));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** Returns the result of `read`, or null if the process or thread has ended. */
function unlessGone<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ESRCH') return null;
    throw error;
  }
}
