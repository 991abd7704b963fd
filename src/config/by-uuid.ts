/**
 * Fast lookup by UUID in a list, for pure functions that search the same lists once for each instance. The
 * index of a list can be cached, because the state's lists seldom change and are never modified in place.
 */

const indexes = new WeakMap<object, ReadonlyMap<string, unknown>>();

/**
 * Returns the object with this UUID. Only the first call for a list iterates over it; later calls use the
 * cached index.
 */
export function byUuid<T extends { readonly uuid: string }>(list: readonly T[], uuid: string): T | undefined {
  let index = indexes.get(list);
  if (index === undefined) {
    index = new Map(list.map((object) => [object.uuid, object]));
    indexes.set(list, index);
  }
  return index.get(uuid) as T | undefined;
}
