/** Work on many hosts of a lab, which share the processors of one machine. */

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
