import { usageError } from '../runtime/exit-status.ts';

/** Parses `--node PRIMARY[:SECONDARY]` into a list of zero, one or two names. */
export function parseNodePair(text: string | undefined): readonly string[] {
  const names = text?.split(':') ?? [];
  if (names.length > 2 || names.includes(''))
    throw usageError(`--node: invalid value "${text}"`, 'NODE or PRIMARY:SECONDARY');
  return names;
}
