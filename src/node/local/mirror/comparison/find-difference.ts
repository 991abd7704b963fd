/**
 * Compares one chunk of a disk's two replicas. The result raises an alert directly, so a difference must be
 * found twice.
 */
import { all_data } from '../../../../drivers/storage/copy/data-map.ts';
import { type CompareOptions, compareCopies, type Hasher, type Range } from '../compare.ts';

/**
 * The pause between the two comparisons. Within it, a pending write normally reaches the secondary replica,
 * or that replica is marked out of sync, which interrupts the comparison by raising the disk's change counter
 * (epoch). A write stays pending for longer if the Raft log cannot record that mark in time.
 */
const confirm_ms = 10_000;

/** Resolves with the offset of a block that differs, or with null. */
export async function findDifference(
  own: Hasher,
  other: Hasher,
  chunk: Range,
  given: Pick<CompareOptions, 'pause' | 'discards'>,
): Promise<number | null> {
  const shifted =
    (hash: Hasher): Hasher =>
    (ask) =>
      hash({ ...ask, offset: chunk.offset + ask.offset });
  const options = {
    size_bytes: chunk.length,
    maps: [all_data],
    ...given,
    progress: () => undefined,
  };
  const look = async (): Promise<readonly Range[]> =>
    (await compareCopies(shifted(own), shifted(other), options)).differing;
  const first = await look();
  if (first.length === 0) return null;
  await given.pause(confirm_ms);
  for (const { offset, length } of await look()) {
    const again = first.find(
      (range) => range.offset < offset + length && offset < range.offset + range.length,
    );
    if (again) return chunk.offset + Math.max(offset, again.offset);
  }
  return null;
}
