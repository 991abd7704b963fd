/** Parses options that map names to other names, such as `--network office=office-dr`. */
import { usageError } from '../runtime/exit-status.ts';

export type NameMapping = Readonly<Record<string, string>>;

/** Applies the given pairs to a mapping. A pair without a second name removes its entry. */
export function mergeMapping(
  before: NameMapping,
  given: readonly string[],
  option: string,
  form: string,
  example: string,
): NameMapping {
  const mapping = new Map(Object.entries(before));
  for (const pair of given.flatMap((list) => list.split(',')).map((item) => item.trim())) {
    const [, from, to] = /^([^=\s]+)=([^=\s]*)$/.exec(pair) ?? [];
    if (from === undefined) throw usageError(`${option} ${pair}: expected ${form}`, `${option} ${example}`);
    if (to) mapping.set(from, to);
    else mapping.delete(from);
  }
  return Object.fromEntries(mapping);
}
