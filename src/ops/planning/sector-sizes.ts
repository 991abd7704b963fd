/**
 * Checks that both replicas of a disk have the same sector size. They get the same writes, and a device
 * refuses a write that is smaller than its sectors.
 */
import { templateOf } from '../../config/disk-templates.ts';
import type { RunContext } from '../engine/op-context.ts';
import { clusterOf, needNode } from '../opcodes/common/lookup.ts';
import { OpError } from '../types.ts';
import type { SizedDisk } from './pool-space.ts';

export interface Replicas {
  readonly primary: string;
  readonly template: string;
  readonly disks: readonly SizedDisk[];
}

/**
 * The nodes that cannot hold the other replica, each with the reason. Nodes report only on the cluster's
 * volume group.
 */
export function unlikeSectors(
  { state, ports }: RunContext,
  { primary, template, disks }: Replicas,
): ReadonlyMap<string, string> {
  const group = clusterOf(state).volume_group_name;
  const isInGroup = ({ params = {} }: SizedDisk): boolean =>
    (templateOf(template).pool === 'volume-group' || params['storage'] === 'lvm') &&
    (params['vg'] || group) === group;
  const sizeOn = (node: string): number | undefined => ports.live(node)?.volume_group?.sector_bytes;
  const wanted = disks.some(isInGroup) ? sizeOn(primary) : undefined;
  if (wanted === undefined) return new Map();
  const unlike = state.list('nodes').filter(({ uuid }) => (sizeOn(uuid) ?? wanted) !== wanted);
  const other = `node ${needNode(state, primary).name} has ${wanted}`;
  return new Map(unlike.map(({ uuid }) => [uuid, `has sectors of ${sizeOn(uuid)} bytes, but ${other}`]));
}

/** @throws OpError if the sectors on node `second` differ in size from those on the primary node. */
export function needLikeSectors(ctx: RunContext, replicas: Replicas, second: string): void {
  const reason = unlikeSectors(ctx, replicas).get(second);
  if (reason === undefined) return;
  throw new OpError(
    'OpPrereqError',
    `node ${needNode(ctx.state, second).name} cannot hold the secondary replica: its volume group ${reason}`,
    'environment_error',
  );
}
