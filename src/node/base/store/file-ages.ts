/**
 * How long each file of a directory has been unchanged, counted on the boot-time clock and saved across
 * restarts. Time in which no agent ran does not count, so an age is never too high, whatever the wall clock
 * shows.
 */
import { readJson, writeDurableJson } from '../../../drivers/process/durable-file.ts';

/** Maps each file name to the file's size and the number of seconds for which it has had that size. */
type Ages = Readonly<Record<string, readonly [bytes: number, age_s: number]>>;

export type FileAges = (sizes: ReadonlyMap<string, number>) => Promise<(file: string) => number>;

/**
 * Returns a function that takes the current sizes of all files, and provides their ages in seconds.
 * @param path The file in which the ages are saved. If it is lost, all ages restart at 0.
 */
export function countFileAges(path: string, now_ms: () => number): FileAges {
  let ages: Ages | null = null;
  let counted_ms = now_ms();
  return async (sizes) => {
    const before = ages ?? ((await readJson(path).catch(() => null)) as Ages | null) ?? {};
    const passed_s = (now_ms() - counted_ms) / 1000;
    counted_ms += passed_s * 1000;
    const after: Ages = Object.fromEntries(
      [...sizes].map(([file, bytes]) => {
        const known = before[file];
        return [file, [bytes, known?.[0] === bytes ? known[1] + passed_s : 0]];
      }),
    );
    ages = after;
    // A full disk must not prevent the deletion that would free it.
    if (sizes.size > 0) await writeDurableJson(path, after).catch(() => undefined);
    return (file) => after[file]?.[1] ?? 0;
  };
}
