/**
 * Where everything goes that has its primary on one node of a cluster that lives. Pure; the input is not
 * changed.
 *
 * Each instance is placed as a failover of it alone would be (answer-ask.ts), and sees where those before it
 * went; those that hard rules bind to each other's node go together. The largest are placed first, while
 * there is room. The node itself takes none of them, whether it is drained or not.
 */

import { placeElsewhere, withoutPolicies } from '../answer-ask.ts';
import type { MoveStep } from '../formats/iallocator-answer.ts';
import type { EvacuationMode } from '../formats/iallocator-format.ts';
import type { Named } from '../maintenance/maintenance-plan.ts';
import { whyNoClaim } from '../model/claims.ts';
import {
  failureName,
  type HowItMoves,
  howItMoves,
  isRunning,
  mirrorKind,
  type PlacementCluster,
} from '../model/cluster.ts';
import { FAILOVER, tryMove } from '../model/moves.ts';
import { obstacleOn, obstacleText, whyNoStart } from '../model/obstacles.ts';
import {
  addPrimary,
  buildTable,
  commonLocations,
  FITS,
  failureOf,
  NO_RULE,
  place,
  removePrimary,
  type Table,
} from '../model/table.ts';
import type { NodeRefusal, PlacementView, Refusal } from '../placement-ask.ts';
import { memoryRefusal, secondRefusal } from '../placement-refusals.ts';
import { reasonsOf, soundRules } from '../rules/table-rules.ts';
import { evacuateOne, inTurn } from './evacuate.ts';

export interface EvacuationRequest {
  /** uuid of the node to be left. */
  readonly node: string;
  /** uuid of the only node that will do; null: any of its group. */
  readonly to: string | null;
  /**
   * Instances that are there, second copies, or both. Of a mirrored instance both leave in the end, one after
   * the other.
   */
  readonly mode: EvacuationMode;
  /**
   * uuids of the only instances that leave, in the order in which they are placed. Absent: all, the largest
   * first.
   */
  readonly only?: readonly string[];
  /**
   * UUIDs of instances that go to their secondary node even if that is drained, degraded or has only just
   * returned.
   */
  readonly last_resorts?: readonly string[];
  /** The node is down, so its guests are tried on nodes whose checks have failed if no other is left. */
  readonly try_unable?: boolean;
  /** By the name of an instance: the uuid of the only node that will do for it. */
  readonly targets?: ReadonlyMap<string, string>;
}

export interface EvacuationMove {
  readonly instance: Named;
  readonly to: Named;
  readonly how: HowItMoves;
  /** What there is to say of the place that was found; null: nothing. */
  readonly warning: string | null;
}

/** A second copy that is made anew on another node. */
export interface CopyMove {
  readonly instance: Named;
  readonly to: Named;
  readonly warning: string | null;
}

export interface EvacuationPlan {
  readonly moves: readonly EvacuationMove[];
  /** After all moves. */
  readonly copies: readonly CopyMove[];
  /** What cannot leave; the moves are those of the others. */
  readonly stuck: readonly { readonly instance: Named; readonly reason: string }[];
}

export function evacuationPlan(
  given: PlacementView,
  { node, to, mode, only, targets, last_resorts, try_unable }: EvacuationRequest,
): EvacuationPlan {
  // They exist: whether a policy allows them was asked before.
  const view = { ...given, cluster: withoutPolicies(given.cluster) };
  const { cluster } = view;
  const source = cluster.nodes.findIndex(({ uuid }) => uuid === node);
  const table = buildTable(cluster, { rules: soundRules(cluster) });
  const warnings = new Map<number, string>();

  const leaveOne = (index: number, allowed: (primary: number) => boolean): readonly MoveStep[] | string => {
    const { template, name, uuid } = cluster.instances[index]!;
    const wanted = targets?.get(name) ?? to;
    const whyUnable = (at: number): string | null =>
      try_unable ? null : (whyNoStart(cluster, index, at) ?? whyNoClaim(table, index, at));
    if (mirrorKind[template] === 'internal') {
      const secondary = table.secondary[index]!;
      const unable = secondary < 0 ? null : whyUnable(secondary);
      if (unable !== null) return `its secondary node ${cluster.nodes[secondary]!.name} ${unable}`;
      return takeOver(
        last_resorts?.includes(uuid) ? { cluster, refusals: [] } : view,
        table,
        index,
        wanted,
        allowed,
      );
    }
    if (mirrorKind[template] !== 'external') return `Instances of type ${template} cannot be relocated`;
    const unwanted = (at: number): Refusal | null => {
      if (at === source) return { code: 'excluded', text: 'is the node being evacuated' };
      if (wanted !== null && cluster.nodes[at]!.uuid !== wanted)
        return { code: 'excluded', text: 'is not the requested node' };
      const unable = whyUnable(at);
      if (unable !== null) return { code: 'obstacle', text: unable };
      if (allowed(at)) return null;
      return { code: 'rules', text: 'cannot take all instances that must stay together' };
    };
    const { nodes, refused, unsafe, forced } = placeElsewhere(
      view,
      table,
      index,
      cluster.nodes[source]!.group,
      unwanted,
    );
    const found = nodes?.[0];
    if (found === undefined) return refusalText(refused.filter((refusal) => refusal.node !== node));
    const target = cluster.nodes.findIndex(({ uuid }) => uuid === found.node);
    move(table, index, target);
    const warning = [
      ...(forced ? [`node ${found.name} will exceed its soft limits`] : []),
      ...(unsafe === null
        ? []
        : [`the cluster can no longer survive the failure of any one node: ${unsafe}`]),
    ].join('; ');
    if (warning === '') warnings.delete(index);
    else warnings.set(index, warning);
    return [{ kind: 'take-over', node: target }];
  };

  function warningOf(instance: number, target: number): string | null {
    const obstacle = obstacleOn(cluster, instance, target);
    const texts = [
      obstacle && `node ${cluster.nodes[target]!.name} ${obstacleText(obstacle)}`,
      warnings.get(instance),
    ];
    return texts.filter(Boolean).join('; ') || null;
  }

  const primaries = mode === 'secondary-only' ? [] : primariesOf(cluster, source);
  const chosen = only?.flatMap((uuid) => primaries.filter((at) => cluster.instances[at]!.uuid === uuid));
  const { moved, failed } = inTurn(table, chosen ?? primaries, leaveOne);
  const left = mode === 'primary-only' ? [] : copiesLeaving(view, table, source, to);
  return {
    moves: moved.map(({ instance, nodes }) => ({
      instance: named(cluster.instances[instance]!),
      to: named(cluster.nodes[nodes[0]!]!),
      how: howItMoves(cluster.instances[instance]!),
      warning: warningOf(instance, nodes[0]!),
    })),
    copies: left.flatMap((copy) => ('to' in copy ? [copy] : [])),
    stuck: [
      ...failed.map(({ instance, reason }) => ({ instance: named(cluster.instances[instance]!), reason })),
      ...left.flatMap((copy) => ('reason' in copy ? [copy] : [])),
    ],
  };
}

/** A mirrored instance can go to its other copy only. */
function takeOver(
  { cluster, refusals }: PlacementView,
  table: Table,
  index: number,
  to: string | null,
  allowed: (primary: number) => boolean,
): readonly MoveStep[] | string {
  const secondary = table.secondary[index]!;
  if (secondary < 0) return 'it has no secondary replica';
  const { name, uuid } = cluster.nodes[secondary]!;
  const refusal = refusals[secondary] ?? null;
  if (refusal !== null) return `its secondary replica is on node ${name}, which ${refusal.text}`;
  if (to !== null && uuid !== to) return `its secondary replica is on node ${name}`;
  const wanted = { index, instance: cluster.instances[index]!, demand: table.demands[index]! };
  const short = memoryRefusal(table, secondary, wanted);
  if (short !== null) return `${name}: ${short.text}`;
  const from = table.primary[index]!;
  const failure = allowed(secondary) ? tryMove(table, index, FAILOVER, -1, true) : NO_RULE;
  if (failure === FITS) return [{ kind: 'take-over', node: secondary }];
  const [rule] = table.rules === null ? [] : reasonsOf(table.rules, index, secondary, from);
  return `${name}: ${rule ?? `not suitable (${failureName[failureOf(failure)]})`}`;
}

type LeavingCopy = CopyMove | { readonly instance: Named; readonly reason: string };

/**
 * Second copies that are on the node by now, each to where it leaves the group with the least score, the
 * largest first.
 */
function copiesLeaving(
  { cluster, refusals }: PlacementView,
  table: Table,
  source: number,
  to: string | null,
): readonly LeavingCopy[] {
  const { group } = cluster.nodes[source]!;
  const here = [...cluster.instances.keys()]
    .filter((at) => table.secondary[at] === source && !cluster.instances[at]!.forthcoming)
    .sort((a, b) => cluster.instances[b]!.disk_mib - cluster.instances[a]!.disk_mib || a - b);
  return here.map((index): LeavingCopy => {
    const instance = cluster.instances[index]!;
    const primary = table.primary[index]!;
    const targets = [...cluster.nodes.keys()].filter((at) => {
      if (at === source || at === primary || cluster.nodes[at]!.group !== group) return false;
      // Where the instance itself went as it was asked for, its copy cannot go.
      const asked = to === null || cluster.nodes[at]!.uuid === to || cluster.nodes[primary]!.uuid === to;
      return asked && refusals[at] === null;
    });
    const place_it = (force: boolean) => evacuateOne(table, index, 'secondary-only', group, targets, force);
    const forced = typeof place_it(false) === 'string';
    if (forced && typeof place_it(true) === 'string') {
      const wanted = { index, instance, demand: table.demands[index]! };
      const reasons = targets.map((at): NodeRefusal => {
        const refusal = secondRefusal(table, at, primary, wanted);
        const { name, uuid: node } = cluster.nodes[at]!;
        return { node, name, ...(refusal ?? { code: 'rules', text: 'is excluded by tags' }) };
      });
      return { instance: named(instance), reason: `its secondary replica: ${refusalText(reasons)}` };
    }
    const target = cluster.nodes[table.secondary[index]!]!;
    const warning = forced ? `node ${target.name} will exceed its soft limits` : null;
    return { instance: named(instance), to: named(target), warning };
  });
}

function named({ name, uuid }: Named): Named {
  return { name, uuid };
}

/** What takes memory first, the largest before the others. */
function primariesOf({ instances }: PlacementCluster, node: number): readonly number[] {
  const size = (at: number): number => (isRunning(instances[at]!.status) ? instances[at]!.memory_mib : -1);
  return [...instances.keys()]
    .filter((at) => instances[at]!.primary === node && !instances[at]!.forthcoming)
    .sort((a, b) => size(b) - size(a) || (instances[a]!.name < instances[b]!.name ? -1 : 1));
}

function move(table: Table, index: number, target: number): void {
  const source = table.primary[index]!;
  const demand = table.demands[index]!;
  removePrimary(table, source, demand, commonLocations(table, source, -1));
  addPrimary(table, target, demand, commonLocations(table, target, -1));
  place(table, index, target, -1);
}

/** A cluster may have hundreds of nodes, all with a reason. */
const most_told = 5;

function refusalText(refused: readonly NodeRefusal[]): string {
  const told = refused.filter(({ code }) => code !== 'excluded');
  if (told.length === 0) return 'there is no other node in its group';
  const shown = told.slice(0, most_told).map(({ name, text }) => `${name}: ${text}`);
  return [...shown, ...(told.length > most_told ? [`and ${told.length - most_told} more nodes`] : [])].join(
    '; ',
  );
}
