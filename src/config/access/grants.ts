/** Compares sets of rights, so that nobody can grant a right that they lack. Pure. */
import { isAmong, namesAllowed, namesConsole, type RightKind, type RightVerb } from './api-token.ts';

export interface Holder {
  readonly rights: readonly string[];
  readonly is_token: boolean;
}

/**
 * A token needs the verb by name, so that one which was made with `*` before there were consoles gains
 * nothing.
 */
export function consolesAllowed({ rights, is_token }: Holder): readonly string[] {
  const effective = rights.filter((right) => !is_token || namesConsole([right]));
  return namesAllowed(effective, 'instance', 'console');
}

/**
 * A `*` in `right` is compared as an ordinary character, so only another `*` covers it. A list of all verbs
 * does not, because a later release may add one.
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
