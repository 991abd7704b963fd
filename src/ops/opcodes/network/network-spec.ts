/** Parameters that several opcodes on networks take. */
import { checkMacPrefix } from '../../../config/validate.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { shorten, wrongInput } from '../../params.ts';

/** What Ganeti's clients send to take a value away. */
export const none = 'none';

/** The remote API has it in its paths. */
export function checkNetworkName(name: string): string | null {
  return /^[\w.-]+$/.test(name)
    ? null
    : `${shorten(name)} is not a valid network name: expected only the characters A-Z, a-z, 0-9 and ._-`;
}

/** In lower case, its pairs with two digits each. */
export function readMacPrefix(given: string | null): string | null {
  if (given === null) return null;
  const prefix = given
    .toLowerCase()
    .split(':')
    .map((pair) => pair.padStart(2, '0'))
    .join(':');
  const wrong = checkMacPrefix(prefix);
  if (wrong !== null) throw wrongInput(wrong, invalidParameter('mac_prefix'));
  if (Number.parseInt(prefix, 16) % 2 === 1)
    throw wrongInput(
      `${prefix} is not a valid MAC prefix: an odd first byte gives multicast addresses`,
      invalidParameter('mac_prefix'),
    );
  return prefix;
}
