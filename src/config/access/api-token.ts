/**
 * Tokens of the remote API and their rights (docs/reference/remote-api.md). The state holds the hash of a
 * token, never the token.
 */

import { refuse, shown } from '../store/refused.ts';

export const verbs_of = {
  instance: ['read', 'create', 'modify', 'remove', 'tag', 'power', 'move', 'export', 'console'],
  node: ['read', 'modify', 'tag', 'power', 'move'],
  group: ['read', 'create', 'modify', 'remove', 'tag'],
  network: ['read', 'create', 'modify', 'remove', 'tag', 'use'],
  cluster: ['read', 'modify', 'tag'],
  job: ['read', 'cancel'],
} as const;

/** What a right is about. */
export type RightKind = keyof typeof verbs_of;
/** What it allows. */
export type RightVerb = (typeof verbs_of)[RightKind][number];
/** Every one. */
export const right_kinds = Object.keys(verbs_of) as readonly RightKind[];

/** What was expected instead of that `KIND:VERB,…[:NAME]`; null: it is a right. */
function wrongRight(right: string): string | null {
  const [kind, verbs, name, ...more] = right.split(':');
  if (verbs === undefined || more.length > 0) return 'KIND:VERB,… or KIND:VERB,…:NAME';
  const kinds = right_kinds.filter((each) => kind === '*' || kind === each);
  if (kinds.length === 0) return `one of the kinds ${right_kinds.join(', ')}, or *`;
  const known = new Set<string>(kinds.flatMap((each) => verbs_of[each]));
  if (verbs !== '*' && !verbs.split(',').every((verb) => known.has(verb)))
    return `one or more of the verbs ${[...known].join(', ')}, or *`;
  if (name === undefined) return null;
  if (kinds.includes('cluster') || kind === 'job') return `no name for the kind ${kind}`;
  return name !== '' && /^[\w.-]*(\*[\w.-]*)?$/.test(name) ? null : 'a name with at most one *';
}

/** The names that rights allow a verb for, each with one `*` at most. */
export function namesAllowed(rights: readonly string[], kind: RightKind, verb: RightVerb): readonly string[] {
  return rights.flatMap((right) => {
    const [of, verbs = '', name = '*'] = right.split(':');
    return (of === '*' || of === kind) && (verbs === '*' || verbs.split(',').includes(verb)) ? [name] : [];
  });
}

/** Whether a name is one of those that {@link namesAllowed} answered. */
export function isAmong(name: string, allowed: readonly string[]): boolean {
  return allowed.some((pattern) => {
    const [head = '', tail] = pattern.split('*');
    return tail === undefined
      ? name === head
      : name.startsWith(head) && name.slice(head.length).endsWith(tail);
  });
}

const presets: ReadonlyMap<string, readonly string[]> = new Map([
  ['admin', ['*:*']],
  ['operator', ['*:read', 'instance:*', 'network:use', 'job:cancel']],
  ['read-only', ['*:read']],
]);

/**
 * Replaces the names of presets by their rights. Only rights are stored, so a later release cannot widen
 * them.
 */
export function expandPresets(words: readonly string[]): string[] {
  return [...new Set(words.flatMap((word) => presets.get(word) ?? word))];
}

/** Whether one of the rights has the verb `console` by name, and not through `*`. */
export function namesConsole(rights: readonly string[]): boolean {
  return rights.some((right) => right.split(':')[1]?.split(',').includes('console'));
}

/** Refuses rights that are malformed, or that the feature level does not have. */
export function checkRights(rights: readonly string[], level: number): void {
  for (const right of rights) {
    const expected = wrongRight(right);
    if (expected !== null) refuse('invalid', `invalid right ${shown(right)}: expected ${expected}`);
  }
  if (level < 3 && namesConsole(rights))
    refuse(
      'invalid',
      `the right instance:console needs feature level 3, but the cluster is at level ${level}; run skein cluster upgrade`,
    );
}
