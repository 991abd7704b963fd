/**
 * Validates the file and folder names in a backup target. They come from users, from peers and from
 * manifests, and none may lead out of its folder.
 */

import { DriverError } from '../types.ts';

/**
 * Returns the names that are not empty.
 * @throws DriverError if a name is not a plain file name
 */
export function pathParts(...names: readonly string[]): readonly string[] {
  const parts = names.filter((name) => name !== '');
  const wrong = parts.find((name) => !/^\w[\w.-]*$/.test(name));
  if (wrong === undefined) return parts;
  throw new DriverError('invalid', `invalid name in a backup target: ${JSON.stringify(wrong.slice(0, 100))}`);
}
