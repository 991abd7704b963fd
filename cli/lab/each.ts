/**
 * Limits the load of work on the many simulated hosts of a test cluster (a lab), which all share the
 * processors of one machine.
 */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { setTimeout } from 'node:timers/promises';

/**
 * Runs `act` for every item, `width` at a time. After a failure it starts no further items, and rejects once
 * the running ones have ended.
 */
export async function forEachLimited<T>(
  items: readonly T[],
  width: number,
  act: (item: T) => Promise<unknown>,
): Promise<void> {
  const left = [...items];
  const failures: unknown[] = [];
  async function work(): Promise<void> {
    while (left.length > 0 && failures.length === 0)
      await act(left.shift()!).catch((error: unknown) => failures.push(error));
  }
  await Promise.all(Array.from({ length: width }, work));
  if (failures.length > 0) throw failures[0];
}

const sample_every_ms = 100;
/**
 * The number of load samples that are considered together. They span one heartbeat interval of the non-voting
 * nodes, because these all wake up at the same moment and a shorter span could miss that load.
 */
const samples = 15;
const min_idle_share = 0.2;

interface Load {
  /** Clock ticks of all processors since the boot. */
  readonly ticks: number;
  readonly idle_ticks: number;
  readonly runnable: number;
}

function readLoad(): Load {
  const text = readFileSync('/proc/stat', 'latin1');
  const ticks = text.split('\n', 1)[0]!.split(/ +/).slice(1, 9).map(Number);
  return {
    ticks: ticks.reduce((sum, count) => sum + count, 0),
    // Count as idle: the time of low-priority programs, idle time, and time spent waiting for I/O.
    idle_ticks: ticks[1]! + ticks[3]! + ticks[4]!,
    runnable: Number(/^procs_running (\d+)/m.exec(text)?.[1] ?? 0),
  };
}

/**
 * Waits until the processors have time to spare, or only a few programs keep them busy, or the time is up.
 */
export async function untilMachineIsCalm(timeout_ms: number): Promise<void> {
  let recent: readonly Load[] = [];
  for (const deadline = Date.now() + timeout_ms; Date.now() < deadline; await setTimeout(sample_every_ms)) {
    const now = readLoad();
    recent = [...recent.slice(-samples), now];
    if (recent.length <= samples) continue;
    const first = recent[0]!;
    if (now.idle_ticks - first.idle_ticks >= min_idle_share * (now.ticks - first.ticks)) return;
    if (recent.every(({ runnable }) => runnable <= 2 * availableParallelism())) return;
  }
}
