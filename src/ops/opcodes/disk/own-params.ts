/** The parameters that a disk stores itself. They override those of its node group and of the cluster. */

import { templateOf } from '../../../config/disk-templates.ts';
import type { Params } from '../../../config/model.ts';
import { shorten, wrongInput } from '../../params.ts';
import { checkLike } from '../common/param-check.ts';

/** With an example of each, which gives its type. */
function allowedFor(template: string): Params {
  const { params, own_params } = templateOf(template);
  return { ...params, ...own_params };
}

/** The fields of a disk request other than `standard`. Ganeti's clients send null for those that are not set. */
export function readOwnParams(
  what: string,
  given: Record<string, unknown>,
  standard: readonly string[],
): Params | undefined {
  const entries = Object.entries(given).filter(([key, value]) => !standard.includes(key) && value !== null);
  for (const [key, value] of entries)
    if (!['string', 'number', 'boolean'].includes(typeof value))
      throw wrongInput(`${what}: ${shorten(key)} is ${shorten(value)}: expected a string, number or boolean`);
  return entries.length === 0 ? undefined : (Object.fromEntries(entries) as Params);
}

/** Refuses a parameter that the template does not have, and converts the values to their types. */
export function checkOwnParams(what: string, template: string, given: Params = {}): Params {
  const allowed = allowedFor(template);
  const entries = Object.entries(given);
  const others = entries.filter(([key]) => !Object.hasOwn(allowed, key));
  if (others.length > 0 && !templateOf(template).any_params)
    throw wrongInput(
      `${what}: unknown field ${JSON.stringify(others[0]![0])} for disk template ${template}: expected ${['size', 'mode', 'name', ...Object.keys(allowed)].join(', ')}`,
    );
  const known = Object.fromEntries(entries.filter(([key]) => Object.hasOwn(allowed, key)));
  const checked = Object.entries(checkLike(what, allowed, known)).filter(([, value]) => value !== 'default');
  return Object.fromEntries([...others, ...checked]);
}

/** What a new disk stores: its own parameters, and the inherited ones that must not change under an existing volume. */
export function paramsToStore(template: string, own: Params, inherited: Params): Params | undefined {
  const fixed = (templateOf(template).fixed_params ?? []).flatMap((key) =>
    inherited[key] === undefined ? [] : [[key, inherited[key]]],
  );
  const stored = { ...Object.fromEntries(fixed), ...own };
  return Object.keys(stored).length === 0 ? undefined : stored;
}
