/**
 * Parameters of moves between clusters. What is signed is read by the node that has the secret; here only its
 * shape.
 */
import { listOf, oneOf, type Param } from '../../params.ts';
import { max_disks } from '../instance/instance-spec.ts';

const word: Param<string | number> = {
  expected: 'a string or a number',
  required: true,
  read: (value) =>
    (typeof value === 'string' && value.length <= 255) || Number.isSafeInteger(value)
      ? (value as string | number)
      : undefined,
};

/** A few words, the last two of which are digest and salt. */
export const signedText = listOf(word, 5);
export const targets = listOf(signedText, max_disks);

/** Whether data are compressed on their way; Ganeti has names for how well. */
const kinds = oneOf('none', 'gzip', 'gzip-fast', 'gzip-slow');
export const compression: Param<boolean> = {
  expected: kinds.expected,
  required: false,
  fallback: false,
  read: (value) => (kinds.read(value) === undefined ? undefined : value !== 'none'),
};
