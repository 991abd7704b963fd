/**
 * Preserves the settings that a Terraform configuration has never mentioned: all such settings of an imported
 * object, and the entries of `shared` maps. A setting that an earlier apply has set returns to its default
 * when it is omitted again. This module does no I/O.
 */

import { isDeepStrictEqual } from 'node:util';
import { type Attributes, blockNamed, blocksIn, mapValues, type Values } from '../model/attributes.ts';
import { missingFrom } from '../model/compare.ts';
import type { Memo, Stored } from './read.ts';

export const isAdopted = ({ adopted, imported }: Memo): boolean => Boolean(adopted ?? imported);

/**
 * Returns the paths of the settings in the configuration, such as `iso`, `nic/eth0/vlan` and
 * `hypervisor_parameters/uefi`.
 */
export function namedPaths(attributes: Attributes, config: Values): string[] {
  return Object.entries(attributes).flatMap(([key, { fields, shared }]) => {
    const value = config[key];
    if (value === null) return [];
    if (shared) return Object.keys(value ?? {}).map((entry) => `${key}/${entry}`);
    if (!fields) return key;
    return blocksIn(value).flatMap((block) =>
      namedPaths(fields, block).map((path) => `${key}/${block['name']}/${path}`),
    );
  });
}

/**
 * Returns whether the last apply set this path. States of earlier releases have no such record. There every
 * path counts as set, except for an imported object and for the sandbox parameter, which the cluster sets.
 */
const wasNamed = (memo: Memo, path: string): boolean =>
  memo.named?.includes(path) ?? !(isAdopted(memo) || path === 'hypervisor_parameters/sandbox');

/** Returns `values`, plus the existing entries of shared maps that the configuration has never set. */
export function withKeptEntries<T extends Values>(
  attributes: Attributes,
  { state, memo }: Stored,
  values: T,
): T {
  return mapValues(values, (value, key) => {
    if (!attributes[key]?.shared || !value) return value;
    const kept = Object.entries(state[key] ?? {}).filter(([entry]) => !wasNamed(memo, `${key}/${entry}`));
    return { ...Object.fromEntries(kept), ...value };
  }) as T;
}

function withImported(
  attributes: Attributes,
  state: Values,
  config: Values,
  memo: Memo,
  prefix = '',
): Values {
  return mapValues(attributes, ({ fields, chosen, output, unreadable }, key) => {
    const given = config[key];
    if (fields && given)
      return blocksIn(given).map((block) => {
        const before =
          block && (blockNamed(state[key], block['name']) ?? blockNamed(state[key], block['previous_name']));
        return before ? withImported(fields, before, block, memo, `${key}/${before['name']}/`) : block;
      });
    const stays = given === null && !(chosen || output || unreadable) && !wasNamed(memo, prefix + key);
    return stays ? state[key] : given;
  });
}

/** Returns the configuration, completed with the unmentioned settings that are preserved. */
export function withUnnamed(
  attributes: Attributes,
  prior: Stored,
  config: Values,
  warn: (message: string) => void,
): Values {
  const { state, memo } = prior;
  const merged = withKeptEntries(attributes, prior, config);
  return mapValues(isAdopted(memo) ? withImported(attributes, state, config, memo) : config, (given, key) => {
    if (!attributes[key]?.shared || !given) return given;
    // Terraform accepts only the map of the state or that of the configuration in a plan.
    if (isDeepStrictEqual(merged[key], state[key])) return state[key];
    const kept = missingFrom(Object.keys(given), Object.keys(merged[key]!));
    if (kept.length > 0)
      warn(`${state.name} keeps these ${key}, which only leave the state: ${kept.join(', ')}`);
    return given;
  });
}

/**
 * Refuses a plan that would silently remove a block of a freshly imported object. Terraform cannot plan a
 * block that the configuration lacks. Disks have a separate rule.
 * @throws Error if a block is missing
 */
export function refuseUnnamedBlocks(attributes: Attributes, { state, memo }: Stored, config: Values): void {
  if (!memo.imported) return;
  for (const [key, { fields }] of Object.entries(attributes)) {
    if (!fields || key === 'disk' || config[key] === undefined) continue;
    const names = blocksIn(config[key]).flatMap((block) => [block?.['name'], block?.['previous_name']]);
    const lost = blocksIn(state[key]).find(({ name }) => !names.includes(name));
    if (lost && !names.includes(undefined))
      throw new Error(
        `${state.name} was imported with the ${key} ${lost['name']}, which has no block; add a ${key} block with this name. It can be removed after an apply has changed ${state.name}, or with skein`,
      );
  }
}
