/**
 * Finds where two JSON values differ in field names, types or contents. Contents that can never be equal,
 * such as times, sizes and identifiers, are not compared. This module does no I/O.
 */

const uuid = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const mac = /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/;

/**
 * Returns the comparable form of a scalar. Numbers are measurements or counts, so only their type is
 * compared.
 */
function gist(value: unknown): string {
  if (typeof value === 'number') return 'a number';
  if (typeof value === 'string' && uuid.test(value)) return 'a UUID';
  if (typeof value === 'string' && mac.test(value)) return 'a MAC address';
  return JSON.stringify(value) ?? 'nothing';
}

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const within = (at: string, key: string): string => (at === '' ? key : `${at}.${key}`);

/** Indexes a list of objects by their `name`. Returns null if the list is empty or an item has no name. */
function byName(list: readonly unknown[]): Readonly<Record<string, unknown>> | null {
  const named = list.every((item) => isObject(item) && typeof item.name === 'string');
  return named && list.length > 0
    ? Object.fromEntries(list.map((item) => [(item as { name: string }).name, item]))
    : null;
}

/** Compares two lists of strings as sets. */
function contrastNames(theirs: readonly unknown[], ours: readonly unknown[], at: string): readonly string[] {
  const [a, b] = [theirs, ours].map((names) => new Set(names.map(gist)));
  return [
    ...[...a!.difference(b!)].map((name) => `${at}: ${name} missing`),
    ...[...b!.difference(a!)].map((name) => `${at}: ${name} ours alone`),
  ];
}

/**
 * Returns one line for each difference, with its path and the values in `theirs` and `ours`. List items are
 * compared by position, and each distinct difference among them is reported once.
 */
export function contrast(theirs: unknown, ours: unknown, at = ''): readonly string[] {
  if (Array.isArray(theirs) && Array.isArray(ours)) {
    const names = (list: readonly unknown[]): boolean => list.every((item) => typeof item === 'string');
    if (names(theirs) && names(ours)) return contrastNames(theirs, ours, at);
    const [a, b] = [theirs, ours].map(byName);
    if (a && b) {
      const alone = Object.keys(b).filter((name) => !Object.hasOwn(a, name));
      return [...contrast(a, b, at), ...alone.map((name) => `${within(at, name)}: ours alone`)];
    }
    const length =
      theirs.length === ours.length ? [] : [`${at}: ${theirs.length} items, ours ${ours.length}`];
    const both = theirs.slice(0, ours.length);
    return [...length, ...new Set(both.flatMap((item, index) => contrast(item, ours[index], `${at}[]`)))];
  }
  if (isObject(theirs) && isObject(ours)) {
    // Keys that only Skein has are ignored, because they break no client.
    return Object.entries(theirs).flatMap(([key, value]) => {
      const path = within(at, key);
      return Object.hasOwn(ours, key) ? contrast(value, ours[key], path) : [`${path}: missing`];
    });
  }
  const [a, b] = [theirs, ours].map((value) =>
    isObject(value) ? 'an object' : Array.isArray(value) ? 'a list' : gist(value),
  );
  return a === b ? [] : [`${at}: ${a}, ours ${b}`];
}
