/** Work on many hosts of a lab, which share the processors of one machine. */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { setTimeout } from 'node:timers/promises';

/** Runs `act` for every item, `width` at a time. After a failure it begins no more, and rejects once the others have ended. */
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
const samples = 10;

/** Waits until few processes wait for a processor, or until the time is up. */
export async function untilMachineIsCalm(timeout_ms: number): Promise<void> {
  const waiting: number[] = [];
  for (const deadline = Date.now() + timeout_ms; Date.now() < deadline; ) {
    waiting.push(Number(/^procs_running (\d+)/m.exec(readFileSync('/proc/stat', 'latin1'))?.[1] ?? 0));
    const mean = waiting.slice(-samples).reduce((sum, count) => sum + count, 0) / samples;
    if (waiting.length >= samples && mean <= 4 * availableParallelism()) return;
    await setTimeout(sample_every_ms);
  }
}
