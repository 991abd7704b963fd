/**
 * Predicts, for each of the given nodes, where its guests would go if that node alone failed. The input is
 * not changed.
 *
 * The guests are placed one by one, as real failovers would place them. In a large cluster, that takes too
 * long to do for every node. There, nodes with no sign of a problem get only the cheaper N+1 capacity check.
 */
import { hasClaims } from '../model/claims.ts';
import type { PlacementInstance } from '../model/cluster.ts';
import { obstacleText } from '../model/obstacles.ts';
import type { PlacementView } from '../placement-ask.ts';
import { type Shortfall, shortfallsOf } from '../redundancy/stranded.ts';
import { type EvacuationPlan, evacuationPlan } from './evacuation-plan.ts';

export interface FailoverAsk {
  /** The UUID of the node that fails. */
  readonly node: string;
  /**
   * The UUIDs of the instances that automatic repair would fail over, in the order in which it would do so.
   */
  readonly only: readonly string[];
  /**
   * The UUIDs of those instances in `only` that may go to a secondary node that placement normally avoids.
   */
  readonly last_resorts: readonly string[];
  /**
   * True if the caller needs the target of each guest, so that the N+1 capacity check alone is not enough.
   */
  readonly is_doubtful?: boolean;
}

export interface FailoverPlan extends EvacuationPlan {
  /**
   * The guests that would not work after the failover, and the guests that lack the capacity for a manual
   * failover.
   */
  readonly shortfalls?: readonly Shortfall[];
}

/** Once this many guests have been placed, the remaining nodes get only the N+1 capacity check. */
const max_placed = 300;

const hasSpecialNeeds = (row: PlacementInstance): boolean =>
  hasClaims(row) || row.obstacles !== undefined || row.cpu_masks !== undefined;

function withoutNode({ cluster, refusals }: PlacementView, uuid: string): PlacementView {
  const source = cluster.nodes.findIndex((node) => node.uuid === uuid);
  return {
    cluster: { ...cluster, nodes: cluster.nodes.with(source, { ...cluster.nodes[source]!, offline: true }) },
    refusals: refusals.with(source, { code: 'not-well', text: 'is down' }),
  };
}

function play(
  view: PlacementView,
  { node, only, last_resorts }: FailoverAsk,
  rows: ReadonlyMap<string, PlacementInstance>,
  reserve: readonly Shortfall[],
): FailoverPlan {
  const request = { node, to: null, mode: 'primary-only', only, last_resorts } as const;
  const plan = evacuationPlan(withoutNode(view, node), request);
  const known = new Map(reserve.map((one) => [one.instance.uuid, one]));
  const shortfalls: Shortfall[] = plan.stuck.map(({ instance, reason }) => {
    const row = rows.get(instance.uuid)!;
    const cause = hasSpecialNeeds(row) ? 'obstacles' : 'capacity';
    return (
      known.get(instance.uuid) ?? { instance, cause, text: `no node can take ${instance.name}: ${reason}` }
    );
  });
  const moves = plan.moves.map((move) => {
    const { instance, to, warning } = move;
    const obstacle = rows.get(instance.uuid)?.obstacles?.[to.uuid];
    const short = known.get(instance.uuid);
    if (obstacle !== undefined) {
      const text = `${instance.name} has no working node to go to; ${to.name} ${obstacleText(obstacle)}`;
      shortfalls.push({ instance, cause: 'obstacles', text });
    }
    if (obstacle !== undefined || short?.cause !== 'storage') return move;
    shortfalls.push(short);
    return { ...move, warning: [short.text, warning].filter(Boolean).join('; ') };
  });
  const moved = new Set(only);
  return {
    ...plan,
    moves,
    shortfalls: [...shortfalls, ...reserve.filter(({ instance }) => !moved.has(instance.uuid))],
  };
}

/**
 * Returns one plan for each request. If a node got only the N+1 capacity check, its plan has only
 * `shortfalls`.
 */
export function failoverPlans(view: PlacementView, asks: readonly FailoverAsk[]): readonly FailoverPlan[] {
  const reserves = shortfallsOf(
    view.cluster,
    asks.map(({ node }) => node),
  );
  const rows = new Map(view.cluster.instances.map((row) => [row.uuid, row]));
  const isSpecial = (row: PlacementInstance | undefined): boolean =>
    row !== undefined && (hasSpecialNeeds(row) || !row.auto_balance || row.devices !== undefined);
  const isDoubtful = ({ node, only, is_doubtful }: FailoverAsk): boolean =>
    is_doubtful === true ||
    Boolean(reserves.get(node)?.length) ||
    only.some((uuid) => isSpecial(rows.get(uuid)));
  const is_small = asks.reduce((sum, { only }) => sum + only.length, 0) <= max_placed;
  let placed = 0;
  return asks.map((ask) => {
    const reserve = reserves.get(ask.node);
    if (
      reserve === undefined ||
      ask.only.length === 0 ||
      !(is_small || (isDoubtful(ask) && placed < max_placed))
    )
      return { moves: [], copies: [], stuck: [], shortfalls: reserve ?? [] };
    placed += ask.only.length;
    return play(view, ask, rows, reserve);
  });
}
