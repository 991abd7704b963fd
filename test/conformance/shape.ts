/** Describes and checks the shape of a JSON value, meaning its field names and types but not its contents. */

/**
 * The name of a type, or a structure of shapes. `'null'` means that the type is unknown. `'object'` and
 * `'list'` allow any contents. An array holds the shape of every item, and an empty array allows any items.
 */
export type Shape = string | readonly Shape[] | { readonly [key: string]: Shape };

/**
 * Describes where a value does not have the shape, or returns null if it fits. Additional keys are allowed,
 * and null fits every shape.
 */
export function misfit(shape: Shape, value: unknown, at = 'the answer'): string | null {
  if (value === null || shape === 'null' || shape === 'any') return null;
  const expected = typeof shape === 'string' ? shape : Array.isArray(shape) ? 'list' : 'object';
  const kind = Array.isArray(value) ? 'list' : typeof value;
  if (kind !== expected) return `${at} is ${JSON.stringify(value).slice(0, 80)}, expected ${expected}`;
  if (typeof shape === 'string') return null;
  if (Array.isArray(value)) {
    const [item] = shape as readonly Shape[];
    if (item === undefined) return null;
    return (
      value.map((each, n) => misfit(item, each, `${at}[${n}]`)).find((problem) => problem !== null) ?? null
    );
  }
  for (const [key, inner] of Object.entries(shape)) {
    if (!Object.hasOwn(value as object, key)) return `${at} has no ${key}`;
    const problem = misfit(inner, (value as Record<string, unknown>)[key], `${at}.${key}`);
    if (problem !== null) return problem;
  }
  return null;
}
