/**
 * Pure functions that turn the results of the nodes' background health checks into obstacles: reasons why a
 * particular guest could not start on a node or would have no network there. Placement takes them into
 * account.
 */

import type { StateView } from '../../config/api.ts';
import { templateOf, templatesWhere, usesDiskGate } from '../../config/disk-templates.ts';
import type { Instance } from '../../config/model.ts';
import type { Obstacle, Obstacles } from '../../placement/model/cluster.ts';
import { type HostProblem, start_checks } from '../host-problems.ts';
import { ceph_key, keepsWorking } from '../opcodes/disk/shared-storage.ts';
import type { LiveNode } from '../types.ts';
import { networkKey, requirementsOf, storageKey, uplinkKey } from './requirements.ts';

export interface Unmet {
  readonly node: string;
  readonly key: string;
  readonly reason: string;
}

/**
 * Returns the problems in a node's report, except for broken paths to nodes that are down. Those say nothing
 * about the reporting node.
 */
export function currentProblems(state: StateView, report: LiveNode | undefined): readonly HostProblem[] {
  return (report?.probes?.problems ?? []).filter(
    ({ peer }) => peer === undefined || state.get('nodes', peer)?.health === 'member',
  );
}

/** Returns the requirements that a node lacks because the test write to its shared directory fails. */
function unmetShares(report: LiveNode | undefined): readonly Omit<Unmet, 'node'>[] {
  const reason = report?.shared_dir_problem;
  if (reason === undefined) return [];
  const templates = templatesWhere((name) => templateOf(name).pool === 'shared-dir');
  return templates.map((template) => ({ key: storageKey(template), reason }));
}

function keysInAllPools(state: StateView, isWanted: (template: string) => boolean): readonly string[] {
  const pools = state.get('cluster', 'cluster')?.storage_pools ?? [];
  return templatesWhere(isWanted)
    .map(storageKey)
    .flatMap((key) => [key, ...pools.map(({ name }) => `${key}/${name}`)]);
}

/** A `mirror` guest starts only after its host has stored that it refuses the former primary's writes. */
function unmetMirrors(state: StateView, report: LiveNode | undefined): readonly Omit<Unmet, 'node'>[] {
  if (!report?.data_directory_failed) return [];
  return keysInAllPools(state, usesDiskGate).map((key) => ({
    key,
    reason: 'its data directory cannot be written',
  }));
}

/**
 * Returns the requirements that nodes lack because only they fail the probe of Ceph. The start checks can
 * pass there, because they need only some of the OSDs.
 */
function unmetCeph(state: StateView, live: (node_uuid: string) => LiveNode | undefined): readonly Unmet[] {
  const nodes = state.list('nodes');
  if (!nodes.some(({ uuid }) => keepsWorking(live(uuid), ceph_key))) return [];
  const keys = keysInAllPools(state, (name) => templateOf(name).evicts_clients === true);
  return nodes.flatMap(({ uuid: node }) => {
    const reason = live(node)?.shared_storage?.[ceph_key]?.problem;
    return reason === undefined ? [] : keys.map((key) => ({ node, key, reason }));
  });
}

export function unmetRequirements(
  state: StateView,
  live: (node_uuid: string) => LiveNode | undefined,
): readonly Unmet[] {
  return state
    .list('nodes')
    .flatMap(({ uuid: node }) => [
      ...currentProblems(state, live(node)).flatMap(({ unmet, cuts_off = [], text }) => [
        ...(unmet ? [{ node, ...unmet }] : []),
        ...cuts_off.map((network) => ({ node, key: networkKey(network), reason: `the node ${text}` })),
      ]),
      ...(live(node)?.probes?.guest_networks?.lost ?? []).map(({ bridge, reason }) => ({
        node,
        key: uplinkKey(bridge),
        reason,
      })),
      ...[...unmetShares(live(node)), ...unmetMirrors(state, live(node))].map((unmet) => ({
        node,
        ...unmet,
      })),
    ])
    .concat(unmetCeph(state, live));
}

export type ObstacleFinder = (instance: Instance) => Obstacles | undefined;

export function obstacleFinder(state: StateView, unmet: readonly Unmet[]): ObstacleFinder {
  const by_key = Map.groupBy(unmet, ({ key }) => key);
  // Thousands of guests may lack the same thing on hundreds of nodes, so they share one answer.
  const answers = new Map<string, Obstacles>();
  return (instance) => {
    if (by_key.size === 0 || instance.admin_state !== 'up') return undefined;
    const lacking = requirementsOf(state, instance).filter(({ key }) => by_key.has(key));
    if (lacking.length === 0) return undefined;
    const keys = lacking.map(({ key }) => key).join();
    if (answers.has(keys)) return answers.get(keys);
    const found: Record<string, Obstacle> = {};
    for (const { key, is_for_traffic } of lacking)
      for (const { node, reason } of by_key.get(key)!)
        if (!found[node]?.prevents_start) found[node] = { reason, prevents_start: !is_for_traffic };
    answers.set(keys, found);
    return found;
  };
}

/**
 * Returns the seconds since the node last checked in the background which guests could start on it, or null
 * if it has no current result.
 */
export function startChecksAge(report: LiveNode | undefined): number | null {
  const checked_s = report?.probes?.checked[start_checks];
  if (report?.probes === undefined || checked_s === null) return null;
  // A simulated host has nothing to check.
  if (checked_s === undefined) return 0;
  return Math.max(0, Math.round((report.wall_s ?? checked_s) - checked_s + report.age_ms / 1000));
}
