/**
 * Plans the evacuation of one node of a live cluster: a target for each instance and replica on the node. The
 * input is not changed.
 *
 * Each instance is placed as in a single failover (answer-ask.ts), taking the earlier placements into
 * account. Instances that hard rules keep on one node move together. The largest instances are placed first,
 * while there is still capacity. The evacuated node is never a target, even if it is not drained.
 */

import { placeElsewhere, withoutPolicies } from '../answer-ask.ts';
import { guestAt, start_run_checks, whyCannotRun } from '../can-run.ts';
import type { MoveStep } from '../formats/iallocator-answer.ts';
import type { EvacuationMode } from '../formats/iallocator-format.ts';
import type { Named } from '../maintenance/maintenance-plan.ts';
import {
  failureName,
  type HowItMoves,
  howItMoves,
  isRunning,
  mirrorKind,
  type PlacementCluster,
} from '../model/cluster.ts';
import { FAILOVER, tryMove } from '../model/moves.ts';
import { obstacleOn, obstacleText } from '../model/obstacles.ts';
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
import { secondRefusal } from '../placement-refusals.ts';
import { reasonsOf, soundRules } from '../rules/table-rules.ts';
import { evacuateOne, inTurn } from './evacuate.ts';

export interface EvacuationRequest {
  /** The UUID of the node to evacuate. */
  readonly node: string;
  /** The UUID of the only allowed target node, or null for any node of the same group. */
  readonly to: string | null;
  /**
   * Whether to move primary instances, secondary replicas, or both. With both, a mirrored instance first
   * fails over, and then its replica leaves the node too.
   */
  readonly mode: EvacuationMode;
  /**
   * The UUIDs of the only instances to move, in the order in which to place them. By default, all instances
   * move, the largest first.
   */
  readonly only?: readonly string[];
  /**
   * The UUIDs of mirrored instances that fail over to their secondary node even if that node is drained,
   * degraded or has only just returned after a failure.
   */
  readonly last_resorts?: readonly string[];
  /**
   * Set if the node is down. Its guests may then go to nodes whose health checks have failed, if no other
   * node is left.
   */
  readonly try_unable?: boolean;
  /** Maps the name of an instance to the UUID of its only allowed target node. */
  readonly targets?: ReadonlyMap<string, string>;
}

export interface EvacuationMove {
  readonly instance: Named;
  readonly to: Named;
  readonly how: HowItMoves;
  /** A warning about the chosen node, or null if there is none. */
  readonly warning: string | null;
}

/** A secondary replica that is re-created on another node. */
export interface CopyMove {
  readonly instance: Named;
  readonly to: Named;
  readonly warning: string | null;
}

export interface EvacuationPlan {
  readonly moves: readonly EvacuationMove[];
  /** The replicas to move once all of `moves` are done. */
  readonly copies: readonly CopyMove[];
  /** The instances that cannot leave the node. The rest of the plan covers only the other instances. */
  readonly stuck: readonly { readonly instance: Named; readonly reason: string }[];
}

export function evacuationPlan(
  given: PlacementView,
  { node, to, mode, only, targets, last_resorts, try_unable }: EvacuationRequest,
): EvacuationPlan {
  // Instance policies are ignored, because these instances already exist and were checked against them
  // earlier.
  const view = { ...given, cluster: withoutPolicies(given.cluster) };
  const { cluster } = view;
  const source = cluster.nodes.findIndex(({ uuid }) => uuid === node);
  const table = buildTable(cluster, { rules: soundRules(cluster) });
  const warnings = new Map<number, string>();

  const leaveOne = (index: number, allowed: (primary: number) => boolean): readonly MoveStep[] | string => {
    const { template, name, uuid } = cluster.instances[index]!;
    const wanted = targets?.get(name) ?? to;
    const whyUnable = (at: number): string | null =>
      try_unable ? null : (whyCannotRun(table, guestAt(table, index), at, start_run_checks)?.text ?? null);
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

/** Plans the failover of a mirrored instance, which can only go to its secondary node. */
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
  const short = whyCannotRun(table, guestAt(table, index), secondary, ['storage', 'device_pools', 'memory']);
  if (short !== null)
    return short.code === 'disk' ? `its secondary node ${name} ${short.text}` : `${name}: ${short.text}`;
  const from = table.primary[index]!;
  const failure = allowed(secondary) ? tryMove(table, index, FAILOVER, -1, true) : NO_RULE;
  if (failure === FITS) return [{ kind: 'take-over', node: secondary }];
  const [rule] = table.rules === null ? [] : reasonsOf(table.rules, index, secondary, from);
  return `${name}: ${rule ?? `not suitable (${failureName[failureOf(failure)]})`}`;
}

type LeavingCopy = CopyMove | { readonly instance: Named; readonly reason: string };

/**
 * Places the secondary replicas that are on the node after the primaries have moved, the largest first. Each
 * goes to the node that gives the group the lowest score.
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
      // If the primary is on the requested node, the replica cannot go there too, so any other node is
      // allowed.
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

/**
 * Returns the node's primary instances: running ones first, in descending order of memory, then the others.
 */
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

/** The maximum number of nodes whose refusals a message lists. A cluster may have hundreds of nodes. */
const max_listed = 5;

function refusalText(refused: readonly NodeRefusal[]): string {
  const relevant = refused.filter(({ code }) => code !== 'excluded');
  if (relevant.length === 0) return 'there is no other node in its group';
  const shown = relevant.slice(0, max_listed).map(({ name, text }) => `${name}: ${text}`);
  return [
    ...shown,
    ...(relevant.length > max_listed ? [`and ${relevant.length - max_listed} more nodes`] : []),
  ].join('; ');
}
