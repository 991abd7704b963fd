/** The names in a target come from users, from peers and from manifests. None may lead out of its folder. */

import { DriverError } from '../types.ts';

/** The parts that are not empty. @throws DriverError for one that is not a plain name */
export function pathParts(...names: readonly string[]): readonly string[] {
  const parts = names.filter((name) => name !== '');
  const wrong = parts.find((name) => !/^\w[\w.-]*$/.test(name));
  if (wrong === undefined) return parts;
  throw new DriverError('invalid', `invalid name in a backup target: ${JSON.stringify(wrong.slice(0, 100))}`);
}
