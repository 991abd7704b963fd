/** The IDs of the problems that other problems name as their cause. */
import type { Node } from '../../../config/model.ts';
import type { MeshNetwork } from '../../../mesh/mesh-types.ts';
import type { HostProblem } from '../../../ops/host-problems.ts';

/**
 * The ID of a node's outage. It is the same for unreachable, lost and fenced, so that a change among them is
 * not announced as a recovery.
 */
export const absenceId = ({ name }: Node): string => `node-down/${name}`;

/** The ID of a node failure that is over. Such a failure still explains the failovers that it caused. */
export const pastFailureId = (node_name: string): string => `instance-failover/from/${node_name}`;

export const probeProblemId = ({ name }: Node, { kind, id }: Pick<HostProblem, 'kind' | 'id'>): string =>
  `${kind}/${name}/${id}`;

export const networkProblemId = (name: MeshNetwork): string => `path-failing/${name}-network`;

/** The IDs under which a fault of the node's storage may be reported, the most general first. */
export const storageFaultIds = ({ name }: Node): readonly string[] => [
  `storage-failing/${name}`,
  `storage-unusable/${name}`,
];
