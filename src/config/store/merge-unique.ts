type Intersection<Union> = (Union extends unknown ? (each: Union) => void : never) extends (
  all: infer All,
) => void
  ? All
  : never;

/**
 * Joins records of declarations. It throws if two have the same name, where a spread would silently drop one.
 */
export function mergeUnique<const Parts extends readonly object[]>(
  parts: Parts,
): Intersection<Parts[number]> {
  const merged: Record<string, unknown> = {};
  for (const [name, declaration] of parts.flatMap(Object.entries)) {
    if (Object.hasOwn(merged, name)) throw new Error(`${name} is declared twice`);
    merged[name] = declaration;
  }
  return merged as Intersection<Parts[number]>;
}
