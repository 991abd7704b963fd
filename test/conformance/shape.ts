/** The shape of a JSON value: names and types, without what it says. */

/**
 * `null`: nothing is known; `object`, `list`: whatever is in it; a list: what each of its items is like; []
 * of nothing.
 */
export type Shape = string | readonly Shape[] | { readonly [key: string]: Shape };

/**
 * Where a value is not of that shape; null: it is. More keys than expected are fine, and null is for
 * everything.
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
