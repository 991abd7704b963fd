/**
 * Compares the spellings of a DN (RFC 4514). The result depends on the host's Unicode tables, so only the
 * proposer of a command may use it.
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
    // Its escapes are not UTF-8.
    return dn;
  }
}

/** The spelling under which the group has a grant, or else the one under which it would get one. */
export function storedDn(granted: readonly string[], dn: string): string {
  const [own, key] = [canonicalDn(dn), dnKey(dn)];
  return granted.includes(own) ? own : (granted.find((each) => dnKey(each) === key) ?? own);
}
