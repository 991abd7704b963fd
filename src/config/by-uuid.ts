/**
 * For pure functions that are given lists, and ask them for each instance: the state's lists seldom change,
 * and never in place.
 */

const indexes = new WeakMap<object, ReadonlyMap<string, unknown>>();

/** Goes through a list only the first time that it is given. */
export function byUuid<T extends { readonly uuid: string }>(list: readonly T[], uuid: string): T | undefined {
  let index = indexes.get(list);
  if (index === undefined) {
    index = new Map(list.map((object) => [object.uuid, object]));
    indexes.set(list, index);
  }
  return index.get(uuid) as T | undefined;
}
