/**
 * Parses and checks the rights of API tokens and users (docs/reference/remote-api.md). The state holds the
 * hash of a token, never the token itself.
 */

import { invalidParameter } from '../../errors/error-info.ts';
import { refuse, shown } from '../store/refused.ts';

export const verbs_of = {
  instance: ['read', 'create', 'modify', 'remove', 'tag', 'power', 'move', 'export', 'console'],
  node: ['read', 'modify', 'tag', 'power', 'move'],
  group: ['read', 'create', 'modify', 'remove', 'tag'],
  network: ['read', 'create', 'modify', 'remove', 'tag', 'use'],
  cluster: ['read', 'modify', 'tag'],
  job: ['read', 'cancel'],
} as const;

/** The kind of object that a right applies to. */
export type RightKind = keyof typeof verbs_of;
/** An action that a right allows. */
export type RightVerb = (typeof verbs_of)[RightKind][number];
export const right_kinds = Object.keys(verbs_of) as readonly RightKind[];

/**
 * Returns null if the right has the valid form `KIND:VERB,…[:NAME]`. Otherwise returns a description of what
 * was expected.
 */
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

/**
 * Returns the name patterns of the objects on which the rights allow the verb. Each pattern has at most one
 * `*`.
 */
export function namesAllowed(rights: readonly string[], kind: RightKind, verb: RightVerb): readonly string[] {
  return rights.flatMap((right) => {
    const [of, verbs = '', name = '*'] = right.split(':');
    return (of === '*' || of === kind) && (verbs === '*' || verbs.split(',').includes(verb)) ? [name] : [];
  });
}

/** Whether the name matches one of the patterns that {@link namesAllowed} returned. */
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
 * Replaces the names of presets, such as `operator`, by their rights. Only rights are stored, so a later
 * release that widens a preset does not widen existing grants.
 */
export function expandPresets(words: readonly string[]): string[] {
  return [...new Set(words.flatMap((word) => presets.get(word) ?? word))];
}

/** Whether one of the rights lists the verb `console` explicitly, rather than through `*`. */
export function namesConsole(rights: readonly string[]): boolean {
  return rights.some((right) => right.split(':')[1]?.split(',').includes('console'));
}

/** Refuses rights that are malformed, or that the feature level does not have. */
export function checkRights(rights: readonly string[], level: number): void {
  for (const right of rights) {
    const expected = wrongRight(right);
    if (expected !== null)
      refuse('invalid', `invalid right ${shown(right)}: expected ${expected}`, invalidParameter('right'));
  }
  if (level < 3 && namesConsole(rights))
    refuse(
      'invalid',
      `the right instance:console needs feature level 3, but the cluster is at level ${level}; run skein cluster upgrade`,
    );
}
