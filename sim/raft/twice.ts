/**
 * Checks that the simulation is deterministic by running a seed twice. Otherwise a failure could not be
 * replayed.
 */
import { formatSeed } from '../kit/seed.ts';

/**
 * @returns The result of the first run.
 * @throws Error if the two runs have different traces. Errors of the runs are passed on.
 */
export async function runTwice<Result extends { readonly trace_hash: string }>(
  run: (seed: number) => Promise<Result>,
  seed: number,
): Promise<Result> {
  const first = await run(seed);
  const again = await run(seed);
  if (again.trace_hash !== first.trace_hash)
    throw new Error(`seed ${formatSeed(seed)} ran in two ways: ${first.trace_hash}, ${again.trace_hash}`);
  return first;
}
