/**
 * How long each file of a directory has been unchanged, counted on the boot-time clock and saved across
 * restarts. Time in which no agent ran does not count, so an age is never too high, whatever the wall clock
 * shows.
 */
import { readJson, writeDurableJson } from '../../../drivers/process/durable-file.ts';

/** By the name of the file: its size, and the seconds for which it has had that size. */
type Ages = Readonly<Record<string, readonly [bytes: number, age_s: number]>>;

export type FileAges = (sizes: ReadonlyMap<string, number>) => Promise<(file: string) => number>;

/**
 * Returns a function that takes the present sizes of all files, and answers their ages in seconds.
 * @param path where the ages are saved. If that file is lost, all ages begin again at 0.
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
