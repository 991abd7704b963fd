/** Work on many hosts of a lab, which share the processors of one machine. */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { setTimeout } from 'node:timers/promises';

/**
 * Runs `act` for every item, `width` at a time. After a failure it begins no more, and rejects once the
 * others have ended.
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
/** Together they span one heartbeat of the non-voters, which all wake at the same moment. */
const samples = 15;
const least_idle_share = 0.2;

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
    // Time of programs with a low priority, idle time, and time waiting for disks.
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
    if (now.idle_ticks - first.idle_ticks >= least_idle_share * (now.ticks - first.ticks)) return;
    if (recent.every(({ runnable }) => runnable <= 2 * availableParallelism())) return;
  }
}
