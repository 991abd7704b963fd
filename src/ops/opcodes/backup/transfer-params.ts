/**
 * Parameters for moving instances between clusters. Only the shape of signed values is checked here. The node
 * that has the secret verifies them.
 */
import { listOf, oneOf, type Param } from '../../params.ts';
import { max_disks } from '../instance/instance-spec.ts';

const signed_field: Param<string | number> = {
  expected: 'a string or a number',
  required: true,
  read: (value) =>
    (typeof value === 'string' && value.length <= 255) || Number.isSafeInteger(value)
      ? (value as string | number)
      : undefined,
};

/** A signed value: a short list of fields, of which the last two are the digest and the salt. */
export const signedText = listOf(signed_field, 5);
export const targets = listOf(signedText, max_disks);

/**
 * Ganeti's names of compression methods. Skein only distinguishes whether the data is compressed in transit.
 */
const kinds = oneOf('none', 'gzip', 'gzip-fast', 'gzip-slow');
export const compression: Param<boolean> = {
  expected: kinds.expected,
  required: false,
  fallback: false,
  read: (value) => (kinds.read(value) === undefined ? undefined : value !== 'none'),
};
