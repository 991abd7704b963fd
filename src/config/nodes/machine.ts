/**
 * Distinguishes a reboot of a node's host from a copy of its disks that runs on another machine
 * (docs/internals/fencing.md, "Reboots and copies"). The function has no side effects.
 */
import type { Machine, Node } from './tables.ts';

/**
 * The result of comparing two boots. `unproven` means that the boots differ, and that at least one of the two
 * machines has no usable hardware ID.
 */
export type MachineMatch = 'same-boot' | 'same-machine' | 'unproven' | 'other-machine';

/**
 * Compares the machines on which a node ran in two boots.
 * @param nodes Returns all nodes. A hardware ID that another node has too is a manufacturer's placeholder,
 * and proves nothing.
 */
export function matchMachines(
  nodes: () => Iterable<Pick<Node, 'uuid' | 'machine'>>,
  node_uuid: string,
  earlier: Machine,
  later: Machine,
): MachineMatch {
  const are_known = earlier.id !== '' && later.id !== '';
  if (are_known && earlier.id !== later.id) return 'other-machine';
  if (earlier.boot_id === later.boot_id) return 'same-boot';
  if (!are_known) return 'unproven';
  for (const { uuid, machine } of nodes())
    if (uuid !== node_uuid && machine?.id === later.id) return 'unproven';
  return 'same-machine';
}
