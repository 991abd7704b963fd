/**
 * Checks that new disks fit into their storage pools on given nodes. It counts the claims on the pools: space
 * that jobs and forthcoming instances will use, but that the nodes still report as free.
 */
import type { StateView } from '../../config/api.ts';
import { usesNodeSpace } from '../../config/disk-templates.ts';
import type { Disk, Instance } from '../../config/model.ts';
import type { OuterSpace, PoolNeed } from '../../placement/model/cluster.ts';
import type { RunContext } from '../engine/op-context.ts';
import { clusterOf, needNode } from '../opcodes/common/lookup.ts';
import type { Choice, NewChoice, PoolClaim, SizedDisk } from '../placement-types.ts';
import type { LiveNode } from '../types.ts';
import { noCapacity } from './no-capacity.ts';
import { type KnownPool, knownPoolsOn } from './node-pools.ts';
import { poolNeedsOn } from './pool-needs.ts';

type TypedDisk = SizedDisk & Pick<Disk, 'dev_type'>;

export function claimsOn(
  state: StateView,
  nodes: readonly string[],
  template: string,
  disks: readonly SizedDisk[],
): readonly PoolClaim[] {
  return nodes.flatMap((node) =>
    poolNeedsOn(state, template, disks, node).map((need) => ({ ...need, node })),
  );
}

function storageOf(
  state: StateView,
  instance: Instance,
): { disks: readonly Disk[]; nodes: readonly string[] } {
  const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
  return { disks, nodes: disks[0]?.mirror?.nodes ?? [instance.owner.node] };
}

/** Returns the claims of running jobs. It leaves out forthcoming instances, which placement counts itself. */
export function claimsOfJobs(state: StateView, choices: readonly Choice[]): readonly PoolClaim[] {
  const last_moves = new Map(choices.flatMap((one) => (one.kind === 'move' ? [[one.instance, one]] : [])));
  return choices.flatMap((choice) => {
    if (choice.kind === 'space') return choice.claims;
    if (choice.kind === 'grow') return [];
    if (choice.kind === 'new') return choice.instance.forthcoming ? [] : claimsOfNew(state, choice);
    const instance = state.get('instances', choice.instance);
    if (instance === undefined || instance.forthcoming) return [];
    const { disks, nodes } = storageOf(state, instance);
    if (choice.kind === 'making') return claimsOn(state, nodes, instance.disk_template, choice.unmade ?? []);
    // A migration that creates a replica has claimed its space itself.
    const has_claimed = choices.some(
      ({ kind, job, op }) => kind === 'space' && job === choice.job && op === choice.op,
    );
    const copies = usesNodeSpace(instance.disk_template) && !nodes.includes(choice.node) && !has_claimed;
    return copies && last_moves.get(instance.uuid) === choice
      ? claimsOn(state, [choice.node], instance.disk_template, disks)
      : [];
  });
}

function claimsOfNew(state: StateView, { node, second, instance, disks }: NewChoice): readonly PoolClaim[] {
  return claimsOn(state, second === undefined ? [node] : [node, second], instance.disk_template, disks);
}

export function allClaims(state: StateView, choices: readonly Choice[]): readonly PoolClaim[] {
  const reserved = state.find('instances', 'forthcoming');
  return [
    ...claimsOfJobs(state, choices),
    ...choices.flatMap((one) =>
      one.kind === 'new' && one.instance.forthcoming ? claimsOfNew(state, one) : [],
    ),
    ...reserved.flatMap((instance) => {
      const { disks, nodes } = storageOf(state, instance);
      return claimsOn(state, nodes, instance.disk_template, disks);
    }),
  ];
}

const takesFrom = (pool: KnownPool, { space }: Pick<KnownPool, 'space'>): boolean =>
  pool.space === space || pool.outer?.space === space;

/** Returns how much of the claims takes from this space on the node. */
export function claimedMib(
  known: ReadonlyMap<string, KnownPool>,
  limit: Pick<KnownPool, 'space'>,
  node: string,
  claims: readonly PoolClaim[],
): number {
  let sum = 0;
  for (const claim of claims) {
    const pool = known.get(claim.pool);
    if (pool === undefined || !takesFrom(pool, limit)) continue;
    if (pool.is_shared || claim.node === node) sum += claim.size_mib;
  }
  return sum;
}

/** Returns the spaces that limit a pool: its own, and that of its file system if the former is a quota. */
function limitsOf({ space, report, outer }: KnownPool): readonly OuterSpace[] {
  return [{ space, free_mib: report?.free_disk_mib ?? 0 }, ...(outer ? [outer] : [])];
}

/** Returns the free space that the claims leave to the pool on the node. It may be negative. */
export function unclaimedMib(
  known: ReadonlyMap<string, KnownPool>,
  pool: KnownPool,
  node: string,
  claims: readonly PoolClaim[],
): number {
  return Math.min(...limitsOf(pool).map((limit) => limit.free_mib - claimedMib(known, limit, node, claims)));
}

export interface SpaceCheck {
  readonly state: StateView;
  live(node_uuid: string): LiveNode | undefined;
  readonly claims: readonly PoolClaim[];
  isChecked(pool: KnownPool): boolean;
}

/**
 * Returns why the node cannot hold new disks, worded to follow its name, or null if it can. A pool that the
 * node has not measured is not refused. The node checks it when it creates the disks.
 */
export function whyNoSpace(
  { state, live, claims, isChecked }: SpaceCheck,
  node: string,
  needs: readonly PoolNeed[],
): string | null {
  const known = knownPoolsOn(state, node, live(node));
  const group = state.get('nodes', node)?.group ?? '';
  const wanted = needs.map(({ pool, by_group, size_mib }) => ({
    pool: by_group?.[group] ?? pool,
    size_mib,
    node,
  }));
  const pools = [...new Set(wanted.flatMap((one) => known.get(one.pool) ?? []))];
  for (const pool of pools.filter(isChecked)) {
    if (pool.unusable) return pool.unusable;
    for (const limit of limitsOf(pool)) {
      const need_mib = claimedMib(known, limit, node, wanted);
      const claimed_mib = claimedMib(known, limit, node, claims);
      const { free_mib } = limit;
      if (need_mib <= Math.max(0, free_mib - claimed_mib)) continue;
      const reserved =
        claimed_mib > 0
          ? `, of which ${Math.min(claimed_mib, free_mib)} MiB is reserved for other disks`
          : '';
      const labels = pools.filter((each) => takesFrom(each, limit)).map(({ label }) => label);
      const named = labels.length > 1 ? `${labels.join(' and ')} together` : pool.label;
      const where = limit === pool.outer ? `the file system of ${pool.label}` : named;
      return `needs ${need_mib} MiB in ${where}, has ${free_mib} MiB free${reserved}`;
    }
  }
  return null;
}

/**
 * Claims the space for new disks on each of the nodes. Call it inside `ctx.learn('plan')`, and store the
 * result in the plan's field `space`, so that other jobs count it until the op ends.
 * @throws OpError if a node lacks one of the pools, cannot use it, or has too little free space in it.
 */
export function claimPoolSpace(
  { state, ports, job, op }: RunContext,
  nodes: readonly string[],
  disks: readonly TypedDisk[],
  isChecked: SpaceCheck['isChecked'] = () => true,
): readonly PoolClaim[] {
  const claims = disks.flatMap((disk) => claimsOn(state, nodes, disk.dev_type, [disk]));
  if (claims.length === 0) return claims;
  ports.placement.claim({ kind: 'space', job, op, claims }, (others) => {
    const check = { state, live: ports.live, claims: allClaims(state, others), isChecked };
    for (const [node, needs] of Map.groupBy(claims, (claim) => claim.node)) {
      const reason = whyNoSpace(check, node, needs);
      if (reason !== null) throw noCapacity(`node ${needNode(state, node).name} ${reason}`, 'disk');
    }
  });
  return claims;
}

/**
 * Like {@link claimPoolSpace}, but only a named pool refuses. Other storage is left to the node, which checks
 * it when it creates the disks, so that nothing is refused that releases up to 0.2.0 accepted.
 */
export function claimNamedPoolSpace(
  ctx: RunContext,
  nodes: readonly string[],
  disks: readonly TypedDisk[],
): readonly PoolClaim[] {
  return claimPoolSpace(ctx, nodes, disks, ({ is_named }) => is_named);
}

/** Returns why the node cannot use a named pool of these disks, worded to follow its name, or null. */
export function whyNoNamedPool(
  state: StateView,
  live: SpaceCheck['live'],
  node: string,
  disks: readonly TypedDisk[],
): string | null {
  if (!clusterOf(state).storage_pools?.length) return null;
  const needs = disks.flatMap((disk) => poolNeedsOn(state, disk.dev_type, [{ ...disk, size: 0 }], node));
  return whyNoSpace({ state, live, claims: [], isChecked: ({ is_named }) => is_named }, node, needs);
}

/** @throws OpError if the node lacks a named pool of these disks, or cannot use it. */
export function needNamedPools(
  { state, ports }: RunContext,
  node: string,
  disks: readonly TypedDisk[],
): void {
  const reason = whyNoNamedPool(state, ports.live, node, disks);
  if (reason !== null) throw noCapacity(`node ${needNode(state, node).name} ${reason}`, 'disk');
}
