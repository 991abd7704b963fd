/**
 * A note about something that an import or export cannot carry over unchanged. All objects with the same text
 * share one note.
 */

export interface Note {
  /** What happens to the objects, and why. */
  readonly text: string;
  /** The affected objects, such as `instance web1` or `the cluster`. */
  readonly about: readonly string[];
}

export interface Notes {
  add(about: string, text: string): void;
  /** Returns the notes in the order in which they were first added. */
  list(): readonly Note[];
}

export function createNotes(): Notes {
  const found = new Map<string, string[]>();
  return {
    add(about, text) {
      const known = found.get(text);
      if (known === undefined) found.set(text, [about]);
      else if (!known.includes(about)) known.push(about);
    },
    list: () => [...found].map(([text, about]) => ({ text, about })),
  };
}
