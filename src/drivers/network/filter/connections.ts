/**
 * Copies a NIC's tracked connections from one host to another, as lines in the format of `conntrack -o save`.
 */
import { DriverError } from '../../types.ts';
import type { NetworkNamespace } from '../namespace.ts';

const max_output_bytes = 64 << 20;
/**
 * Matches only TCP and UDP entries. `conntrack` loads nothing if one line is wrong, and it cannot parse
 * everything that it prints for other protocols.
 */
const entry = /^-[AI] [\w ,.:-]* -p (tcp|udp) [\w ,.:-]*$/;

export async function readConnections(namespace: NetworkNamespace): Promise<readonly string[]> {
  const lines = (await namespace.run(['conntrack', '-L', '-o', 'save'], { max_output_bytes })).split('\n');
  return lines.filter((line) => entry.test(line) && !/--state (TIME_WAIT|CLOSE)\b/.test(line));
}

export async function addConnections(namespace: NetworkNamespace, lines: readonly string[]): Promise<void> {
  if (!lines.every((line) => entry.test(line)))
    throw new DriverError('invalid', 'expected the entries of TCP and UDP connections');
  await namespace.runWithFile(['conntrack', '-R'], `${lines.join('\n')}\n`);
}
