/**
 * Decides whether an instance may be re-created from its OS definition, on another node and with empty disks.
 * This is Ganeti's repair type `reinstall`. It gives up the instance's data, so three conditions must hold:
 * the autorepair policy allows it, an operator has confirmed that each host with any of the data is off, and
 * these hosts are marked offline. The functions have no side effects.
 */

import { byUuid } from '../by-uuid.ts';
import { whyTied } from '../devices/pools.ts';
import type { Cluster, Disk, Instance, Node, NodeGroup } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { autorepairPolicy, isDataLost, isReachableEverywhere, permitsReinstall } from './protected.ts';

export interface RemakeView {
  readonly cluster: Pick<Cluster, 'tags' | 'ha'>;
  readonly groups: readonly NodeGroup[];
  readonly nodes: readonly Node[];
  readonly disks: readonly Disk[];
}

/**
 * Returns why the instance may not be re-created, as text that follows `instance NAME `, or null if it may.
 * `time` is in seconds, for suspensions that have an end time.
 */
export function remakeProblem(
  { cluster, groups, nodes, disks: all }: RemakeView,
  instance: Pick<Instance, 'tags' | 'os' | 'osparams' | 'disk_template' | 'disks' | 'owner' | 'devices'>,
  time: number,
): string | null {
  const disks = instance.disks.flatMap((uuid) => byUuid(all, uuid) ?? []);
  if (disks.length === 0 || isReachableEverywhere(instance, disks))
    return `has disk template ${instance.disk_template}, so a node failure does not lose its data`;
  const nodeOf = (uuid: string) => byUuid(nodes, uuid);
  const node = nodeOf(instance.owner.node) ?? null;
  const group = groups.find(({ uuid }) => uuid === node?.group) ?? null;
  if (!permitsReinstall(autorepairPolicy(cluster, group, instance, time, node)))
    return 'is not re-created automatically: its autorepair policy (from a tag or the cluster) is not reinstall';
  if (whyTied(instance) !== null) return `is not re-created elsewhere, because ${whyTied(instance)}`;
  if (instance.os === '' && !instance.osparams['os-image'])
    return 'has no OS definition to re-create it from';
  if (isDataLost(instance, disks, nodeOf)) return null;
  const holders = new Set([instance.owner.node, ...disks.flatMap(({ mirror }) => mirror?.nodes ?? [])]);
  const names = [...holders].map((uuid) => nodeOf(uuid)?.name ?? uuid);
  return `will be re-created from its OS definition, losing its data, once ${names.join(' and ')} ${names.length > 1 ? 'are' : 'is'} confirmed to be powered off (skein node confirm-off) and marked offline (skein node modify --offline yes --force)`;
}

/** Collects the current objects that {@link remakeProblem} needs. */
export function remakeView(cluster: Cluster, state: Pick<TableReader, 'list'>): RemakeView {
  return {
    cluster,
    groups: state.list('groups'),
    nodes: state.list('nodes'),
    disks: state.list('disks'),
  };
}

/**
 * Returns the instances that should be running and that would be re-created, losing their data, if this node
 * were confirmed to be off and marked offline. Instances that already qualify for that are not included.
 */
export function givenUpWith(
  cluster: Cluster,
  state: Pick<TableReader, 'list' | 'get' | 'find'>,
  node_uuid: string,
  time: number,
): readonly Instance[] {
  const uuids = new Set([
    ...state.find('instances', `owner ${node_uuid}`).map(({ uuid }) => uuid),
    ...state.find('disks', `copy ${node_uuid}`).map(({ instance }) => instance),
  ]);
  const there = [...uuids].sort().flatMap((uuid) => state.get('instances', uuid) ?? []);
  const disks = there.flatMap((instance) => instance.disks).flatMap((uuid) => state.get('disks', uuid) ?? []);
  const view = { ...remakeView(cluster, state), disks };
  const nodes = view.nodes.map((node) => {
    const word = { boot: node.boot, by: '', time, text: '' };
    return node.uuid === node_uuid ? { ...node, offline: true, word } : node;
  });
  return there.filter(
    (instance) =>
      instance.admin_state === 'up' &&
      remakeProblem(view, instance, time) !== null &&
      remakeProblem({ ...view, nodes }, instance, time) === null,
  );
}
