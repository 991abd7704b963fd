import { usageError } from '../runtime/exit-status.ts';

/** The primary and the secondary node of `--node`, as far as they are given. */
export function parseNodePair(text: string | undefined): readonly string[] {
  const names = text?.split(':') ?? [];
  if (names.length > 2 || names.includes(''))
    throw usageError(`--node: invalid value "${text}"`, 'NODE or PRIMARY:SECONDARY');
  return names;
}
