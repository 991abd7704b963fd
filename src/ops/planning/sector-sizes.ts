import type { RunContext } from '../engine/op-context.ts';
import { needNode } from '../opcodes/common/lookup.ts';
import { OpError } from '../types.ts';
import { knownPoolsOn } from './node-pools.ts';
import { poolNeedsOn } from './pool-needs.ts';
import type { SizedDisk } from './pool-space.ts';

export interface Replicas {
  readonly primary: string;
  readonly template: string;
  readonly disks: readonly SizedDisk[];
}

/** The nodes that cannot hold the other replica, each with the reason. */
export function unlikeSectors(
  { state, ports }: RunContext,
  { primary, template, disks }: Replicas,
): ReadonlyMap<string, string> {
  const unlike = new Map<string, string>();
  for (const { pool } of poolNeedsOn(state, template, disks, primary)) {
    const sizeOn = (node: string): number | undefined =>
      knownPoolsOn(state, node, ports.live(node)).get(pool)?.report?.sector_bytes;
    const wanted = sizeOn(primary);
    if (wanted === undefined) continue;
    const other = `node ${needNode(state, primary).name} has ${wanted} in storage pool ${pool}`;
    for (const { uuid } of state.list('nodes')) {
      const size: number = sizeOn(uuid) ?? wanted;
      if (size !== wanted) unlike.set(uuid, `has sectors of ${size} bytes, but ${other}`);
    }
  }
  return unlike;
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
