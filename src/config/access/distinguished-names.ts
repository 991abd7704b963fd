/**
 * Compares different spellings of an LDAP distinguished name (DN, RFC 4514). The result depends on the host's
 * Unicode tables. Therefore only the node that proposes a command may use this file, and the code that
 * applies commands may not.
 */
import { canonicalDn } from './external-users.ts';

function unescaped(value: string): string {
  return value.replace(/((?:\\[0-9a-f]{2})+)|\\(.)/gis, (_all, bytes?: string, literal?: string) =>
    bytes ? decodeURIComponent(bytes.replaceAll('\\', '%')) : literal!,
  );
}

/** Splits at the separators that are not escaped, and drops the spaces around them. */
function split(text: string, separator: string): readonly string[] {
  const parts: string[][] = [[]];
  for (const token of text.match(/\\?./gs) ?? []) {
    if (token === separator) parts.push([]);
    else parts.at(-1)!.push(token);
  }
  const counts = (token: string): boolean => token !== ' ';
  return parts.map((part) => part.slice(part.findIndex(counts), part.findLastIndex(counts) + 1).join(''));
}

function pairKey(pair: string): string {
  // Only the first equals sign is a separator.
  const sides = split(pair.replace('=', ','), ',');
  return JSON.stringify(sides.map((side) => unescaped(side).normalize('NFC').toLowerCase()));
}

/**
 * Two DNs have the same key if they differ only in case, escapes, spaces around separators or the order
 * within an RDN.
 */
export function dnKey(dn: string): string {
  try {
    return JSON.stringify(split(dn, ',').map((rdn) => split(rdn, '+').map(pairKey).sort()));
  } catch {
    // The DN contains escapes that are not valid UTF-8, so it is compared literally.
    return dn;
  }
}

/**
 * Returns the spelling of `dn` that already occurs in `granted`. If there is none, returns the canonical
 * spelling, under which a new grant would be stored.
 */
export function storedDn(granted: readonly string[], dn: string): string {
  const [own, key] = [canonicalDn(dn), dnKey(dn)];
  return granted.includes(own) ? own : (granted.find((each) => dnKey(each) === key) ?? own);
}
