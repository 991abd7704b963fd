/** Parameters that several opcodes on networks take. */
import { checkMacPrefix } from '../../../config/validate.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { shorten, wrongInput } from '../../params.ts';

/** The value that Ganeti's clients send to unset a parameter. */
export const none = 'none';

/**
 * Returns an error message for an invalid name, or null. The characters are restricted because the name
 * appears in URL paths of the remote API.
 */
export function checkNetworkName(name: string): string | null {
  return /^[\w.-]+$/.test(name)
    ? null
    : `${shorten(name)} is not a valid network name: expected only the characters A-Z, a-z, 0-9 and ._-`;
}

/** Validates a MAC prefix, and returns it in lower case with two digits for each byte. */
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
