/**
 * Compares sets of rights, so that nobody can grant a right that they lack. The functions have no side
 * effects.
 */
import { isAmong, namesAllowed, namesConsole, type RightKind, type RightVerb } from './api-token.ts';

export interface Holder {
  readonly rights: readonly string[];
  readonly is_token: boolean;
}

/**
 * Returns the name patterns of the instances whose console the holder may open. A token must list the verb
 * `console` explicitly. Thus a token that was created with `*` before consoles existed does not gain access.
 */
export function consolesAllowed({ rights, is_token }: Holder): readonly string[] {
  const effective = rights.filter((right) => !is_token || namesConsole([right]));
  return namesAllowed(effective, 'instance', 'console');
}

/**
 * Whether `rights` include everything that `right` allows. A `*` in `right` is compared as an ordinary
 * character, so only another `*` covers it. A list of all verbs does not cover `*`, because a later release
 * may add a verb.
 */
function covers(rights: readonly string[], right: string): boolean {
  const [kind, verbs = '', name = '*'] = right.split(':');
  return verbs
    .split(',')
    .every((verb) => isAmong(name, namesAllowed(rights, kind as RightKind, verb as RightVerb)));
}

/** Returns a right that `other` has and `holder` lacks, or null if there is none. */
export function missingRight(holder: Holder, other: Holder): string | null {
  const missing = other.rights.find((right) => !covers(holder.rights, right));
  if (missing !== undefined) return missing;
  const name = consolesAllowed(other).find((each) => !isAmong(each, consolesAllowed(holder)));
  if (name === undefined) return null;
  return name === '*' ? 'instance:console' : `instance:console:${name}`;
}
