/**
 * Whether an instance may be made anew from its OS definition, elsewhere and on empty disks: Ganeti's repair
 * `reinstall`. Pure. Its data is given up with that, so three things have to say so: the policy, an
 * operator's word on each host that has any of it, and that these are marked offline.
 */

import { byUuid } from '../by-uuid.ts';
import type { Cluster, Disk, Instance, Node, NodeGroup } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { autorepairPolicy, isDataLost, isReachableEverywhere, permitsReinstall } from './protected.ts';

export interface RemakeView {
  readonly cluster: Pick<Cluster, 'tags' | 'ha'>;
  readonly groups: readonly NodeGroup[];
  readonly nodes: readonly Node[];
  readonly disks: readonly Disk[];
}

/** Why not, after `instance NAME `; null: it may. `time` in seconds, for suspensions that end. */
export function remakeProblem(
  { cluster, groups, nodes, disks: all }: RemakeView,
  instance: Pick<Instance, 'tags' | 'os' | 'osparams' | 'disk_template' | 'disks' | 'owner'>,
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
  if (instance.os === '' && !instance.osparams['os-image'])
    return 'has no OS definition to re-create it from';
  if (isDataLost(instance, disks, nodeOf)) return null;
  const holders = new Set([instance.owner.node, ...disks.flatMap(({ mirror }) => mirror?.nodes ?? [])]);
  const names = [...holders].map((uuid) => nodeOf(uuid)?.name ?? uuid);
  return `will be re-created from its OS definition, losing its data, once ${names.join(' and ')} ${names.length > 1 ? 'are' : 'is'} confirmed to be powered off (skein node confirm-off) and marked offline (skein node modify --offline yes --force)`;
}

/** What the tables say now. There has to be a cluster. */
export function remakeView(cluster: Cluster, state: Pick<TableReader, 'list'>): RemakeView {
  return {
    cluster,
    groups: state.list('groups'),
    nodes: state.list('nodes'),
    disks: state.list('disks'),
  };
}

/**
 * Instances that should run, and whose data is given up once this node is vouched off and marked offline, and
 * not before.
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
