/**
 * The `logical_id` of a DRBD disk, which has Ganeti's form. Each disk has a TCP port of its own, and its
 * minor number on both nodes is that port. One allocation therefore covers both, and the low minors that
 * other software uses stay free.
 */
import { usesDrbd } from '../disk-templates.ts';
import type { LogicalId } from '../value-types.ts';

export const drbd_ports = { first: 11_000, last: 14_999 } as const;

/**
 * The text that the primary node reports if DRBD has detached the secondary's volume. Other nodes match this
 * text, so it must not change.
 */
export const failed_volume = 'its volume has failed';

export interface DrbdId {
  readonly nodes: readonly [string, string];
  readonly port: number;
  readonly minors: readonly [number, number];
  readonly secret: string;
}

export function readDrbdId([node_a, node_b, port, minor_a, minor_b, secret]: LogicalId): DrbdId {
  return {
    nodes: [String(node_a), String(node_b)],
    port: Number(port),
    minors: [Number(minor_a), Number(minor_b)],
    secret: String(secret),
  };
}

export function drbdLogicalId({ nodes, port, minors, secret }: DrbdId): LogicalId {
  return [...nodes, port, ...minors, secret];
}

export function drbdDevicePath(logical_id: LogicalId, node: string): string {
  const { nodes, minors } = readDrbdId(logical_id);
  return `/dev/drbd${minors[nodes.indexOf(node)]}`;
}

/**
 * Returns the disk's `logical_id` with `node` in place of the node that is not `kept`. If `kept` is null, the
 * first node stays.
 */
export function withReplicaOn(logical_id: LogicalId, node: string, kept: string | null = null): LogicalId {
  const id = readDrbdId(logical_id);
  if (id.nodes.includes(node)) return logical_id;
  const at = id.nodes[1] === kept ? 0 : 1;
  return logical_id.with(at, node).with(3 + at, id.port);
}

/** Returns the index terms for the disk's port and minor numbers, which no other disk may use. */
export function drbdClaims(logical_id: LogicalId): readonly `claim ${string}`[] {
  const { nodes, port, minors } = readDrbdId(logical_id);
  return [
    `claim port ${port}`,
    ...nodes.map((node, at) => `claim minor ${minors[at]} on node ${node}` as const),
  ];
}

/**
 * Returns a `logical_id` that may be shown to users. The DRBD secret is removed, because it lets any host on
 * the replication network connect as the peer.
 */
export function shownLogicalId(template: string, logical_id: LogicalId): readonly (string | number | null)[] {
  return usesDrbd(template) ? [...logical_id.slice(0, 5), null] : logical_id;
}
