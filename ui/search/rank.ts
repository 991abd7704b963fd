/** Filters and orders the results of the global search. */

export interface Found {
  readonly kind: string;
  readonly name: string;
  readonly url: string;
  /** A note that is searched like the name, and always shown. */
  readonly note?: string;
  /** Further texts by which it is found, such as addresses and tags. */
  readonly details: readonly string[];
}

/**
 * Every word must match. Whole names come first, then their beginnings, then their parts. Only the details
 * that match are kept.
 */
export function rank(all: readonly Found[], search: string): readonly Found[] {
  const words = search.toLowerCase().split(/\s+/).filter(Boolean);
  if (words.length === 0) return [];
  const hasWord = (text: string): boolean => words.some((word) => text.toLowerCase().includes(word));
  function distance({ name, details }: Found): number {
    const own = name.toLowerCase();
    if (words.includes(own)) return 0;
    if (words.some((word) => own.startsWith(word))) return 1;
    if (hasWord(own)) return 2;
    return details.some((text) => words.includes(text.toLowerCase())) ? 3 : 4;
  }
  return all
    .filter(({ kind, name, note, details }) => {
      const text = [kind, name, note, ...details].join(' ').toLowerCase();
      return words.every((word) => text.includes(word));
    })
    .map((found) => ({ ...found, details: found.details.filter(hasWord), distance: distance(found) }))
    .sort((a, b) => a.distance - b.distance);
}
