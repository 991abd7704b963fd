/** What the opcodes of storage pools have in common. */

import type { StateView } from '../../../config/api.ts';
import type { Cluster, LockRequest, Node } from '../../../config/model.ts';
import { pool_kinds } from '../../../config/storage/pool-kinds.ts';
import { isOnNode, type Pool } from '../../../config/storage/pools.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import { cluster_params, cluster_shared, clusterOf, isLost, needNode } from '../common/lookup.ts';

/**
 * How long a job waits for the nodes to measure a pool. The pool works without that, but placement needs it.
 */
const report_wait_ms = 15_000;

export const poolLocks = (): readonly LockRequest[] => [cluster_shared, cluster_params];

export function resolveNodes(state: StateView, names: readonly string[] | null): readonly string[] | null {
  if (names?.length === 0)
    throw wrongInput('a storage pool needs at least one node', invalidParameter('nodes'));
  return names && [...new Set(names.map((name) => needNode(state, name).uuid))];
}

/** This includes a node that has just returned, as after the replacement of a drive. */
export const canBeAsked = (node: Node): boolean => !node.offline && !isLost(node);

/** Returns the UUIDs of the pool's nodes that can run guests, by whether they can be asked now. */
export function hostsOfPool(
  state: StateView,
  pool: Pick<Pool, 'nodes'>,
): Record<'up' | 'down', readonly string[]> {
  const hosts = state.list('nodes').filter(({ uuid, vm_capable }) => vm_capable && isOnNode(pool, uuid));
  return {
    up: hosts.filter(canBeAsked).map(({ uuid }) => uuid),
    down: hosts.filter((node) => !canBeAsked(node)).map(({ uuid }) => uuid),
  };
}

const nameOf = ({ state }: RunContext, node: string): string => state.get('nodes', node)?.name ?? node;

const refusal = (ctx: RunContext, node: string, problem: string): OpError =>
  new OpError('OpPrereqError', `on node ${nameOf(ctx, node)}, ${problem}`, 'environment_error');

/** Refuses storage that cannot be the pool, and returns the nodes that do not see its marker. */
async function unmarkedNodes(
  ctx: RunContext,
  step: string,
  pool: Pool,
  nodes: readonly string[],
): Promise<readonly string[]> {
  const found = await Promise.all(
    nodes.map((node, at) => ctx.step(`${step}-${at}`, node, 'pool.check', { pool })),
  );
  for (const [at, { problem }] of found.entries())
    if (problem !== null) throw refusal(ctx, nodes[at]!, problem);
  return nodes.filter((_, at) => !found[at]!.marked);
}

/**
 * Checks the pool's storage on these nodes, and marks it. Shared storage is marked only once, so a node that
 * does not see the marker has not mounted it.
 * @param is_marked Whether a shared pool has its marker already.
 */
export async function markStorage(
  ctx: RunContext,
  pool: Pool,
  nodes: readonly string[],
  is_marked: boolean,
): Promise<void> {
  const unmarked = await unmarkedNodes(ctx, 'check', pool, nodes);
  const undo = { verb: 'pool.unmark', args: { pool } } as const;
  const mark = (node: string, at: number): Promise<null> =>
    ctx.step(`mark-${at}`, node, 'pool.mark', { pool }, { undo });
  if (!pool_kinds[pool.kind].shared) return void (await Promise.all(unmarked.map(mark)));
  if (unmarked.length === 0) return;
  if (!is_marked) await mark(unmarked[0]!, 0);
  const [apart] = is_marked ? unmarked : await unmarkedNodes(ctx, 'shared', pool, unmarked.slice(1));
  if (apart !== undefined)
    throw refusal(
      ctx,
      apart,
      `${pool.location} is not shared: it lacks the marker that another node has written; mount the same storage on all nodes of the pool`,
    );
}

export async function warnOfUnmarked(ctx: RunContext, pool: Pool, down: readonly string[]): Promise<void> {
  for (const name of pool_kinds[pool.kind].shared ? [] : down.map((node) => nameOf(ctx, node)))
    await ctx.log(
      `node ${name} is offline or down; when it is back, run skein storage pool mark ${pool.name} ${name}`,
      'warning',
    );
}

/** Waits until the nodes report the pool as usable, so that the next job can place a disk in it. */
export async function awaitPoolReports(
  ctx: RunContext,
  { name, kind, origin }: Pool,
  nodes: readonly string[],
): Promise<void> {
  const isReported = (node: string): boolean => {
    const live = ctx.ports.live(node);
    const released =
      kind === 'dir' ? live : kind === 'thin' ? live?.volume_group?.thin_pool : live?.volume_group;
    const space = live?.pools?.[name];
    return space ? !space.disk_problem : origin !== 'named' && !released?.disk_problem;
  };
  await ctx.until(() => nodes.every(isReported), report_wait_ms, `the nodes to measure storage pool ${name}`);
}

/** Refuses new storage directories of the cluster that overlap a named pool through a link or a mount. */
export async function checkNewDirectories(
  ctx: RunContext,
  changes: Partial<Pick<Cluster, 'file_storage_dir' | 'shared_file_storage_dir'>>,
): Promise<void> {
  const directories = [changes.file_storage_dir, changes.shared_file_storage_dir].flatMap((path) =>
    path?.startsWith('/') ? path : [],
  );
  // The job's lock keeps the pools from changing, so a replay decides the same.
  if (directories.length === 0 || clusterOf(ctx.state).storage_pools === undefined) return;
  const nodes = await ctx.learn('pool-nodes', () => hostsOfPool(ctx.state, { nodes: null }).up);
  const found = await Promise.all(
    nodes.map((node, at) => ctx.step(`pool-overlap-${at}`, node, 'pool.overlap', { directories })),
  );
  for (const [at, { problem }] of found.entries())
    if (problem !== null) throw refusal(ctx, nodes[at]!, problem);
}
