/**
 * Plans the import of a Ganeti cluster before anything is changed. The plan lists the jobs that add Ganeti's
 * objects in batches, and everything that is left out, with the reason. All changes are tried on a copy of
 * the cluster state first (trial.ts).
 *
 * A new plan omits the work that earlier jobs have completed, so an interrupted import can simply be run
 * again.
 */

import { withoutSecrets } from '../config/jobs/secrets.ts';
import type { Node, OpInput } from '../config/model.ts';
import { counted } from '../text/quantities.ts';
import { clusterParameters, enabledToo, settled } from './cluster-parameters.ts';
import { default_extent_mib } from './disks.ts';
import type { GanetiDocument, GanetiNode } from './document.ts';
import { inPlaceSettings } from './in-place-cluster.ts';
import { staysInPlace } from './in-place-disks.ts';
import { addressesBack } from './networks.ts';
import { createNotes, type Note } from './notes.ts';
import { takeNdParams } from './parameters.ts';
import { planFilters, type WaitingFilter } from './plan-filters.ts';
import { inOrder, planInstances } from './plan-instances.ts';
import { planNetworksAndGroups } from './plan-networks.ts';
import { planTakeovers, type Takeovers } from './plan-takeovers.ts';
import {
  type Fate,
  former_suffix,
  type ImportStep,
  type InPlace,
  type Planning,
  type WaitingGuest,
} from './planning.ts';
import { takeState } from './static-state.ts';
import { createTrial, type Present } from './trial.ts';

export interface ImportPlan {
  readonly steps: readonly ImportStep[];
  readonly notes: readonly Note[];
  readonly guests: readonly WaitingGuest[];
  /**
   * Only for an import in place, in which disks stay on Ganeti's volumes: the instances that the plan's jobs
   * take over, and those that are not due yet, usually because they are not offline in Ganeti.
   */
  readonly takeovers?: Omit<Takeovers, 'fate'>;
  readonly filters: readonly WaitingFilter[];
  readonly fates: { readonly [kind in 'networks' | 'groups' | 'instances']: Fate };
  /**
   * For each Ganeti node, its name in Ganeti and its name in this cluster. The second is null if the node has
   * not joined yet.
   */
  readonly nodes: readonly (readonly [theirs: string, ours: string | null])[];
}

/** The maximum number of opcodes in one job. */
const max_ops = 50;

/** @param extent_mib The extent size of the LVM volume groups that hold Ganeti's disks. */
export function planImport(
  document: GanetiDocument,
  present: Present,
  extent_mib = default_extent_mib,
  in_place?: InPlace,
): ImportPlan {
  const steps: ImportStep[] = [];
  const planning: Planning = {
    document,
    present,
    ...(in_place && { in_place }),
    trial: createTrial(present),
    notes: createNotes(),
    members: membersOf(document, present.nodes),
    step: (title, ops) => {
      if (ops.length > 0) steps.push({ title, ops });
    },
  };
  if (in_place !== undefined) planStorage(planning);
  planCluster(planning);
  const { networks, groups } = planNetworksAndGroups(planning);
  planNodes(planning);
  const { guests, instances, ...more } = planAllInstances(planning, extent_mib);
  planAddresses(planning);
  const filters = planFilters(planning);
  const known = new Set(Object.values(document.instances).flatMap(({ disks }) => disks));
  for (const { uuid } of present.disks) known.add(uuid);
  for (const { uuid, name } of Object.values(document.disks))
    if (!known.has(uuid))
      planning.notes.add(
        `disk ${name ?? uuid}`,
        'not imported: it is detached; attach it to an instance in Ganeti first',
      );
  return {
    steps,
    notes: planning.notes.list(),
    guests,
    ...more,
    filters,
    fates: { networks, groups, instances },
    nodes: Object.values(document.nodes).map(({ uuid, name }) => [
      name,
      planning.members.get(uuid)?.name ?? null,
    ]),
  };
}

/** Returns the plan for display, with the secrets removed from its opcodes. */
export const shownPlan = (plan: ImportPlan): ImportPlan => ({
  ...plan,
  steps: plan.steps.map(({ title, ops }) => ({ title, ops: ops.map(withoutSecrets) })),
});

/**
 * Maps the UUID of each Ganeti node to the node of this cluster that has the same name, or else the same
 * primary IP address.
 */
export function membersOf({ nodes }: GanetiDocument, ours: readonly Node[]): ReadonlyMap<string, Node> {
  const memberOf = ({ name, primary_ip }: GanetiNode): Node | undefined =>
    ours.find((node) => node.name === name) ?? ours.find((node) => node.primary_ip === primary_ip);
  return new Map(
    Object.values(nodes).flatMap((node): [string, Node][] => {
      const member = memberOf(node);
      return member === undefined ? [] : [[node.uuid, member]];
    }),
  );
}

function planAllInstances(
  planning: Planning,
  extent_mib: number,
): Pick<ImportPlan, 'guests' | 'takeovers'> & { readonly instances: Fate } {
  const { document, in_place } = planning;
  const all = inOrder(document);
  if (in_place === undefined) return planInstances(planning, all, extent_mib);
  const { stay = [], move = [] } = Object.groupBy(all, (each) =>
    staysInPlace(document, each) ? 'stay' : 'move',
  );
  const { guests, instances } = planInstances(planning, move, extent_mib);
  const { fate, ...takeovers } = planTakeovers(planning, stay);
  const sum = (key: keyof Fate): number => instances[key] + fate[key];
  return {
    guests,
    takeovers,
    instances: { taken: sum('taken'), there: sum('there'), left_out: sum('left_out') },
  };
}

function planStorage({ document, present, trial, notes, step }: Planning): void {
  const changes = inPlaceSettings(document, present.cluster, notes);
  if (Object.keys(changes).length === 0) return;
  trial.set({ type: 'cluster-set', time: 0, changes }, 'its disk templates cannot be enabled');
  step("set up the disk templates of Ganeti's volumes", [{ OP_ID: 'OP_CLUSTER_SET_PARAMS', ...changes }]);
}

function planCluster({ document, present, in_place, trial, notes, step }: Planning): void {
  const changes = enabledToo(document, trial.present().cluster, in_place !== undefined);
  if (Object.keys(changes).length > 0) {
    trial.set({ type: 'cluster-set', time: 0, changes });
    step('enable the hypervisors and disk templates that the instances use', [
      { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...changes },
    ]);
  }
  // If this cluster already has one of Ganeti's node groups, an earlier import has set the parameters. Do not
  // overwrite changes that were made since then.
  if (present.groups.some(({ uuid }) => Object.hasOwn(document.nodegroups, uuid))) return;
  const parameters = clusterParameters(document, trial.present().cluster, notes, in_place !== undefined);
  trial.set({ type: 'cluster-set', time: 0, changes: settled(trial.present().cluster, parameters) });
  // The opcode is forced, because Ganeti's defaults often name a kernel or a bridge that no host has and no
  // guest uses.
  if (Object.keys(parameters).length > 0)
    step('set the cluster parameters', [{ OP_ID: 'OP_CLUSTER_SET_PARAMS', force: true, ...parameters }]);
  const tags = document.cluster.tags.filter((tag) => !present.cluster.tags.includes(tag));
  if (tags.length > 0) step('add the cluster tags', [{ OP_ID: 'OP_TAGS_SET', kind: 'cluster', tags }]);
}

/**
 * Plans the parameters, tags and group of each node. Moving a node into its Ganeti group is the last step, so
 * a node that is already in such a group is complete and is skipped.
 */
function planNodes({ document, members, trial, notes, step }: Planning): void {
  const moving = new Map<string, string[]>();
  const ops: OpInput[] = [];
  for (const given of Object.values(document.nodes)) {
    const node = members.get(given.uuid);
    if (node === undefined || Object.hasOwn(document.nodegroups, node.group)) continue;
    const about = `node ${given.name}`;
    if (given.drained || given.offline)
      notes.add(about, `it is ${given.offline ? 'offline' : 'drained'} in Ganeti, but not in this cluster`);
    const ndparams = takeNdParams(given.ndparams, about, notes);
    const secondary_ip = given.secondary_ip || given.primary_ip;
    const changes = {
      ...takeState(given, about, notes),
      ...(Object.keys(ndparams).length === 0 ? {} : { ndparams }),
      ...(secondary_ip === node.secondary_ip ? {} : { secondary_ip }),
      ...(given.vm_capable === false && node.vm_capable ? { vm_capable: false } : {}),
      ...(given.master_capable === false && node.master_capable ? { master_capable: false } : {}),
    };
    const tags = given.tags.filter((tag) => !node.tags.includes(tag));
    ops.push(
      ...(Object.keys(changes).length === 0
        ? []
        : [{ OP_ID: 'OP_NODE_SET_PARAMS', node_name: node.name, ...changes }]),
      ...(tags.length === 0 ? [] : [{ OP_ID: 'OP_TAGS_SET', kind: 'node', name: node.name, tags }]),
    );
    moving.set(given.group, [...(moving.get(given.group) ?? []), node.name]);
    trial.set(
      { type: 'node-set', time: 0, uuid: node.uuid, changes: { group: given.group } },
      `node ${node.name} cannot move to the node group that it has in Ganeti`,
    );
  }
  for (let at = 0; at < ops.length; at += max_ops)
    step('set node parameters and tags', ops.slice(at, at + max_ops));
  for (const [group_name, nodes] of moving)
    step(`move ${counted(nodes.length, 'node')} into node group ${document.nodegroups[group_name]!.name}`, [
      { OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name, nodes },
    ]);
  const { groups, nodes } = trial.present();
  for (const { uuid, name } of groups) {
    if (name.endsWith(former_suffix) && !nodes.some(({ group }) => group === uuid))
      step(`remove the empty node group ${name}`, [{ OP_ID: 'OP_GROUP_REMOVE', group_name: uuid }]);
  }
}

function planAddresses({ document, trial, step }: Planning): void {
  const { networks, instances } = trial.present();
  for (const network of networks) {
    const given = document.networks[network.uuid];
    const back = given === undefined ? [] : addressesBack(given, network, instances);
    if (back.length === 0) continue;
    step(`release the reserved addresses of network ${network.name} that instances now use`, [
      { OP_ID: 'OP_NETWORK_SET_PARAMS', network_name: network.name, remove_reserved_ips: back },
    ]);
  }
}
