/** Helpers for the job engine's tests. They start engines on a fake world and let it run. */
import type { Job, OpInput } from '../../config/model.ts';
import { createJobEngine } from '../engine/engine.ts';
import { opcodes } from '../opcodes/registry.ts';
import type { JobEngine } from '../types.ts';
import type { FakeWorld, Hooks } from './fake-world.ts';

/**
 * Starts a job engine as the leader of the fake world in `term`. It is woken whenever a command is applied.
 */
export function lead(world: FakeWorld, term: number, hooks: Hooks = {}): JobEngine {
  const engine = createJobEngine(world.ports(hooks), opcodes);
  world.onApplied(() => engine.wake());
  engine.start(term);
  return engine;
}

export const ended = (world: FakeWorld, id: number): boolean => {
  const job: Job | undefined = world.job(id);
  return !job || job.end_timestamp !== null;
};

/**
 * Runs microtasks and immediates until `done` returns true, and advances the fake clock between rounds.
 * Throws after `most_ms` of fake time.
 */
export async function settle(world: FakeWorld, done: () => boolean, most_ms = 300_000): Promise<void> {
  for (let passed_ms = 0; passed_ms <= most_ms;) {
    for (let turn = 0; turn < 20; turn++) {
      if (done()) return;
      await new Promise((resolve) => setImmediate(resolve));
    }
    world.advance(250);
    passed_ms += 250;
  }
  const jobs = world.state
    .list('jobs')
    .map((job) => `${job.id} ${job.status} ${JSON.stringify(job.ops.map((op) => op.result))}`);
  throw new Error(`not settled: ${jobs.join('; ')}`);
}

/** Runs one op on a world that has a job engine. Returns its result, or the text of its error. */
export async function runOp(world: FakeWorld, op: OpInput): Promise<unknown> {
  const [id] = world.submit([op]);
  await settle(world, () => ended(world, id!));
  const { status, result } = world.job(id!).ops[0]!;
  return status === 'success' ? result : String((result as [string, [string]])[1][0]);
}
