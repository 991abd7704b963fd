/**
 * Defines mutants for mutation testing. A mutant is a deliberate bug, given as texts to find in the source
 * and their replacements, so the source needs no hooks for it. Each text must occur exactly once. Otherwise
 * it is an error, so that a mutant never silently equals the real code.
 */

export type SimulatorName =
  | 'raft'
  | 'scenes'
  | 'explore'
  | 'cluster'
  | 'short'
  | 'drills'
  | 'shutdowns'
  | 'partial'
  | 'quotas'
  | 'clocks'
  | 'sites'
  | 'scenarios'
  | 'rot'
  | 'xen';

export interface Edit {
  /** The path from the project's root, with forward slashes. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

export interface Mutant {
  readonly name: string;
  /** Why it is dangerous, in one sentence. */
  readonly danger: string;
  /** The simulator that must detect ("kill") the mutant. */
  readonly simulator: SimulatorName;
  /**
   * The name of a scenario (a scripted test in the cluster simulator) that is known to detect the mutant. It
   * is played first.
   */
  readonly scenario?: string;
  /** Several edits are needed if assertions or redundant checks would otherwise hide the bug. */
  readonly edits: readonly Edit[];
  /**
   * The reason why the mutant may go undetected: it is proven equivalent to the real code, or no simulator
   * covers it yet. If this is undefined, it must be detected.
   */
  readonly survives?: string;
}

/** Thrown if a mutant's edits cannot be applied. */
export class PatchError extends Error {}

/**
 * Returns the `source` of `file` with those of `edits` applied that belong to it.
 * @throws PatchError if a text to find does not occur exactly once.
 */
export function patched(file: string, source: string, edits: readonly Edit[]): string {
  let text = source;
  for (const edit of edits) {
    if (edit.file !== file) continue;
    const parts = text.split(edit.find);
    if (parts.length !== 2) {
      const found = parts.length - 1;
      throw new PatchError(`${file}: expected once, found ${found} times: ${JSON.stringify(edit.find)}`);
    }
    text = parts.join(edit.replace);
  }
  return text;
}

/** The files that a mutant changes. */
export function filesOf(mutant: Mutant): readonly string[] {
  return [...new Set(mutant.edits.map((edit) => edit.file))];
}

/** An edit in `src/consensus`. `name` is the path below that folder, without its extension. */
export function consensus(name: string, find: string, replace: string): Edit {
  return { file: `src/consensus/${name}.ts`, find, replace };
}
