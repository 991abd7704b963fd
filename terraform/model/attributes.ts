/**
 * The types with which a resource declares its attributes. The Terraform schema, plans, refreshes and the
 * reference manual are derived from these declarations.
 */

/** A value is undefined if it is unknown until the apply, and null if it is not set. */
export type Values = Readonly<Record<string, unknown>>;

export type ReferredKind = 'instance' | 'image' | 'network' | 'firewall' | 'project' | 'realm';

export interface Attribute {
  /** Lists, sets and maps contain strings. */
  readonly type: 'string' | 'number' | 'bool' | 'list' | 'set' | 'map' | 'blocks';
  readonly about: string;
  /** The attributes of each block. Blocks are matched by their `name`, never by their position. */
  readonly fields?: Attributes;
  readonly required?: true;
  readonly default?: unknown;
  /**
   * If the attribute is omitted, the cluster chooses the value for a new object, and an existing object keeps
   * its value.
   */
  readonly chosen?: true;
  /** Only the cluster sets the attribute. */
  readonly output?: true;
  /** The name of another attribute. When that attribute changes, the cluster chooses this one again. */
  readonly follows?: string;
  /** Like `follows`, for a field of a block that depends on an attribute outside the block. */
  readonly follows_outer?: string;
  /**
   * For a field of a block: changing the field does not affect the attributes that `follows` ties to these
   * blocks.
   */
  readonly unfollowed?: true;
  /** The attribute records how the object was created, so a refresh does not change it. */
  readonly origin?: true;
  /** A change replaces the object. */
  readonly replaces?: true;
  /** The cluster does not report the attribute, so only Terraform's state has its value. */
  readonly unreadable?: true;
  /** The attribute refers to objects of these kinds, by name or by `id`. */
  readonly refers?: readonly ReferredKind[];
  /**
   * The cluster and its administrators may add entries to this map. Such entries are preserved unless the
   * configuration has set them.
   */
  readonly shared?: true;
  readonly sensitive?: true;
  /** Converts a string, an item of a set or a key of a map to the cluster's spelling. */
  readonly normalize?: (text: string) => string | readonly string[];
}

export type Attributes = Readonly<Record<string, Attribute>>;

const declare =
  (type: Attribute['type']) =>
  (about: string, traits: Partial<Attribute> = {}): Attribute => ({ type, about, ...traits });

export const text = declare('string');
export const integer = declare('number');
export const flag = declare('bool');
export const list = declare('list');
export const set = declare('set');
export const map = declare('map');
export const blocks = (about: string, fields: Attributes): Attribute => ({ type: 'blocks', about, fields });

export function mapValues<T, U>(
  record: Readonly<Record<string, T>>,
  change: (value: T, key: string) => U,
): Record<string, U> {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, change(value, key)]));
}

export const blocksIn = (value: unknown): readonly Values[] => (Array.isArray(value) ? value : []);

export const blockNamed = (value: unknown, name: unknown): Values | undefined =>
  blocksIn(value).find((block) => block['name'] === name);

export const hasUnknown = (value: unknown): boolean =>
  value === undefined || (typeof value === 'object' && Object.values(value ?? {}).some(hasUnknown));

/** Returns exactly the declared attributes, with defaults for those that are missing. */
export function complete(attributes: Attributes, values: Values): Values {
  return mapValues(attributes, ({ fields, default: fallback = null }, key) =>
    fields ? blocksIn(values[key]).map((block) => complete(fields, block)) : (values[key] ?? fallback),
  );
}

/** @throws Error for values that Terraform's types allow but the provider does not */
export function validate(attributes: Attributes, config: Values): void {
  for (const [key, { type, fields }] of Object.entries(attributes)) {
    const value = config[key];
    if (value === null || value === undefined) continue;
    if (type === 'number' && !(Number.isSafeInteger(value) && Number(value) >= 0))
      throw new Error(`${key} is ${value}: expected a whole number that is not negative`);
    if (typeof value === 'object' && Object.values(value).includes(null))
      throw new Error(`${key} must not contain null`);
    if (fields) validateBlocks(key, fields, blocksIn(value).filter(Boolean));
  }
}

function validateBlocks(key: string, fields: Attributes, all: readonly Values[]): void {
  for (const block of all) validate(fields, block);
  const names = all.flatMap(({ name, previous_name }) => [name ?? [], previous_name ?? []].flat());
  if (names.includes('')) throw new Error(`the name of a ${key} block must not be empty`);
  const twice = names.find((name, at) => names.indexOf(name) !== at);
  if (twice !== undefined) throw new Error(`the ${key} blocks use the name ${twice} twice`);
}
