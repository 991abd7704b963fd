/** Deletes the small test files that a host has left in a storage directory when it lost power. */
import { basename } from 'node:path';
import { probe_file_prefix } from '../../../drivers/health/types.ts';
import type { ActionWorld } from '../../base/steps/types.ts';

/** A test needs its file for a few seconds at most, and may be that of another host. */
const max_age_ms = 45_000;

/** For each host and directory, when each of its test files was first listed. */
const sightings = new WeakMap<ActionWorld['measures'], Map<string, ReadonlyMap<string, number>>>();

/** @param files All files below the directory. */
export async function sweepTestFiles(
  { env, measures }: Pick<ActionWorld, 'env' | 'measures'>,
  directory: string,
  files: readonly string[],
): Promise<void> {
  const by_directory = sightings.get(measures) ?? new Map<string, ReadonlyMap<string, number>>();
  sightings.set(measures, by_directory);
  const earlier = by_directory.get(directory);
  const found = files.filter((path) => basename(path).startsWith(probe_file_prefix));
  const seen_ms = new Map(found.map((path) => [path, earlier?.get(path) ?? env.now_ms()]));
  by_directory.set(directory, seen_ms);
  for (const [path, since_ms] of seen_ms) {
    if (env.now_ms() - since_ms < max_age_ms) continue;
    // A file that cannot be deleted does no harm, and the next listing tries again.
    await measures.storage?.removeTestFile?.(directory, path).catch(() => undefined);
  }
}
