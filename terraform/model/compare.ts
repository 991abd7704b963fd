/**
 * Compares the Terraform configuration, the state and the values that the cluster reports. This module does
 * no I/O.
 */

import { isDeepStrictEqual } from 'node:util';
import {
  type Attribute,
  type Attributes,
  blockNamed,
  blocksIn,
  complete,
  hasUnknown,
  mapValues,
  type Values,
} from './attributes.ts';

export function isSame({ type, normalize, fields }: Attribute, one: unknown, other: unknown): boolean {
  if (isDeepStrictEqual(one, other)) return true;
  if (fields && Array.isArray(one) && Array.isArray(other))
    return (
      one.length === other.length &&
      one.every((block, at) => block && other[at] && changedKeys(fields, block, other[at]).length === 0)
    );
  if (type === 'map' && normalize && one && other) {
    const entries = (map: object) =>
      new Map(Object.entries(map).map(([key, value]) => [normalize(key), value]));
    return isDeepStrictEqual(entries(one), entries(other));
  }
  const are_texts = [one, other].flat().every((each) => typeof each === 'string');
  if (!are_texts || type === 'list') return false;
  const items = (value: unknown) =>
    new Set([value as string].flat().flatMap((item) => normalize?.(item) ?? item));
  return isDeepStrictEqual(items(one), items(other));
}

export function changedKeys(attributes: Attributes, before: Values, after: Values): string[] {
  return Object.keys(attributes).filter((key) => !isSame(attributes[key]!, before[key], after[key]));
}

function planBlock(
  fields: Attributes,
  prior: unknown,
  block: Values,
  stays: (outer: string) => boolean,
): Values {
  const before = blockNamed(prior, block['name']) ?? blockNamed(prior, block['previous_name']);
  const kept =
    before &&
    mapValues(fields, ({ follows_outer }, key) =>
      follows_outer && !stays(follows_outer) ? undefined : before[key],
    );
  return planValues(fields, kept ?? null, block);
}

function followedPart({ fields }: Attribute, value: unknown): unknown {
  if (!fields || !Array.isArray(value)) return value;
  return value.map((block) => mapValues(fields, ({ unfollowed }, key) => (unfollowed ? null : block?.[key])));
}

/** The values that the object will have after the apply. */
export function planValues(attributes: Attributes, prior: Values | null, config: Values): Values {
  function plan(attribute: Attribute, key: string): unknown {
    const { fields, follows, chosen, output } = attribute;
    const [before, given] = [prior?.[key], config[key]];
    if (given === undefined) return undefined;
    if (fields) return blocksIn(given).map((block) => block && planBlock(fields, before, block, stays));
    if (given !== null) return isSame(attribute, before, given) ? before : given;
    if (!chosen && !output) return attribute.default ?? null;
    return !follows || stays(follows) ? before : undefined;
  }
  function stays(key: string): boolean {
    const other = attributes[key]!;
    return isDeepStrictEqual(followedPart(other, prior?.[key]), followedPart(other, plan(other, key)));
  }
  return mapValues(attributes, plan);
}

/** The state after an apply. Terraform requires that it differs from the plan only in what was unknown. */
export function fillUnknown(attributes: Attributes, planned: Values, reported: Values): Values {
  return mapValues(attributes, ({ fields }, key) => {
    if (!fields) return hasUnknown(planned[key]) ? (reported[key] ?? null) : planned[key];
    return blocksIn(planned[key]).map((block) =>
      fillUnknown(fields, block, blockNamed(reported[key], block['name']) ?? {}),
    );
  });
}

function refreshBlocks(fields: Attributes, state: unknown, before: unknown, now: unknown): readonly Values[] {
  const kept = blocksIn(state).flatMap((block) => {
    const found = blockNamed(now, block['name']);
    return found ? [refreshValues(fields, block, blockNamed(before, block['name']) ?? {}, found)] : [];
  });
  const added = blocksIn(now).filter(({ name }) => !blockNamed(state, name));
  return [...kept, ...added.map((block) => complete(fields, block))];
}

/**
 * Returns the state after a refresh. The cluster rounds sizes, rewrites addresses and hides secrets. A value
 * therefore keeps the user's spelling while the cluster's report (`now`) equals its report from when the
 * value was stored (`before`).
 */
export function refreshValues(attributes: Attributes, state: Values, before: Values, now: Values): Values {
  return mapValues(attributes, (attribute, key) => {
    const { fields, unreadable, origin, output } = attribute;
    if (fields) return refreshBlocks(fields, state[key], before[key], now[key]);
    const stays = unreadable || origin || (!output && isSame(attribute, before[key], now[key]));
    return stays ? state[key] : now[key];
  });
}

export const missingFrom = (others: readonly string[], items: readonly string[]): string[] =>
  items.filter((item) => !others.includes(item));

/**
 * The entries that differ. An unknown entry is left alone, and one that is no longer wanted gets the value
 * `unset`.
 */
export function changedEntries(present: Values, wanted: Values, unset: unknown): Values {
  const all = Object.entries({ ...mapValues(present, () => null), ...wanted });
  const changed = all.filter(([key, value]) => value !== undefined && value !== (present[key] ?? null));
  return Object.fromEntries(changed.map(([key, value]) => [key, value ?? unset]));
}

export const isEmpty = (value: object): boolean => Object.keys(value).length === 0;
