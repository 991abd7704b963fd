/** `skein node add --readd` for a node whose host was reinstalled. */

import { setTimeout as pause } from 'node:timers/promises';
import type { Row } from '../../output/fields.ts';
import { list } from '../../output/sections.ts';
import { CliError } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';

const poll_ms = 500;

const isDown = ({ health }: Row): boolean => health === 'lost' || health === 'fenced';
/**
 * Whether the node is unreachable but not yet declared lost. A planned shutdown turns off automatic failover
 * for the node, which then stays in this state however long it is unreachable.
 */
const isUnreachable = ({ condition }: Row): boolean => String(condition).startsWith('suspect');
const isConfirmedOff = ({ word }: Row): boolean => typeof word === 'string';

/**
 * Returns whether a reinstalled host will replace the node, which is the case if the node is confirmed to be
 * powered off. It then waits until that confirmation has taken effect.
 * @throws CliError if the node is down or unreachable, but not confirmed to be off
 */
export async function awaitsNewHost(session: Session, name: string): Promise<boolean> {
  let node = await session.queryOne('node', name);
  if (!isDown(node) && !isUnreachable(node) && !isConfirmedOff(node)) return false;
  if (!isDown(node) && isConfirmedOff(node))
    session.terminal.err(`Waiting until ${name} has been unreachable for the failover timeout.\n`);
  while (!isDown(node) && isConfirmedOff(node)) {
    await pause(poll_ms);
    node = await session.queryOne('node', name);
  }
  if (!isConfirmedOff(node))
    throw new CliError(
      isDown(node) || isUnreachable(node)
        ? `node ${name} is ${isDown(node) ? node.health : 'unreachable'}: it must be reachable or confirmed to be powered off before it can be re-added`
        : `node ${name} has sent a heartbeat, so its old system is still running`,
      `start skeind on it; if the host was reinstalled: skein node confirm-off ${name}, then this command again`,
    );
  const instances = list(node.pinst_list);
  if (instances.length > 0)
    session.terminal.err(
      `The host takes over the instances of ${name}: ${instances.join(', ')}. Mount their local disks on it before it joins.\n`,
    );
  return true;
}
