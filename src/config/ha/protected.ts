/**
 * Which instances may be started elsewhere without a person, and so are paused, killed and fenced when their
 * host is cut off (docs/internals/fencing.md). Every replica, agent and keeper must come to the same answer:
 * pure, and time comes in.
 */
import { isReplicated, runsOnAnyNode, usesDrbd } from '../disk-templates.ts';
import { currentNodes } from '../disks/generations.ts';
import { hypervisorTraits } from '../hypervisors/index.ts';
import type { Cluster, Disk, HaParams, Instance, Node, NodeGroup } from '../model.ts';

export type AutorepairPolicy = HaParams['autorepair'];

/** From the least to the most that is permitted; a type permits the ones before it. */
const autorepair_order: readonly AutorepairPolicy[] = [
  'off',
  'fix-storage',
  'migrate',
  'failover',
  'reinstall',
];
const tag_prefix = 'ganeti:watcher:autorepair:';
/** Alone, or with `:` and the time until which it holds. */
export const suspend_tag = `${tag_prefix}suspend`;

/** What one object's tags say; null when they say nothing. A suspension beats an enabling tag beside it. */
export function policyOfTags(tags: readonly string[], time: number): AutorepairPolicy | null {
  let enabled: AutorepairPolicy | null = null;
  for (const tag of tags) {
    if (!tag.startsWith(tag_prefix)) continue;
    if (tag === suspend_tag) return 'off';
    const rest = tag.slice(tag_prefix.length);
    if (rest.startsWith('suspend:')) {
      const until = Number(rest.slice('suspend:'.length));
      // A suspension that cannot be read is one that somebody meant.
      if (!Number.isFinite(until) || until > time) return 'off';
      continue;
    }
    const type = autorepair_order.find((known) => known !== 'off' && known === rest);
    if (type === undefined) continue;
    if (enabled === null || autorepair_order.indexOf(type) < autorepair_order.indexOf(enabled))
      enabled = type;
  }
  return enabled;
}

/**
 * A warning for each tag that looks like an autorepair policy and that {@link policyOfTags} ignores, such as
 * `off`.
 */
export function ignoredRepairTags(tags: readonly string[]): readonly string[] {
  return (
    tags
      .filter((tag) => tag.startsWith(tag_prefix) && policyOfTags([tag], Number.NEGATIVE_INFINITY) === null)
      // Ganeti's harep records its own progress in these.
      .filter((tag) => !/^(pending|result):/.test(tag.slice(tag_prefix.length)))
      .map(
        (tag) =>
          `the tag ${tag} has no effect: expected it to end in ${autorepair_order.slice(1).join(', ')} or suspend; ` +
          `to turn repair off, use ${suspend_tag}`,
      )
  );
}

/**
 * The autorepair policy in force: the nearest object with tags decides (instance, its node, group, cluster),
 * then the cluster's default. Of several types on one object the least counts. `time` in seconds ends
 * suspensions that carry one.
 */
export function autorepairPolicy(
  cluster: Pick<Cluster, 'tags' | 'ha'>,
  group: Pick<NodeGroup, 'tags'> | null,
  instance: Pick<Instance, 'tags'>,
  time: number,
  node: Pick<Node, 'tags'> | null,
): AutorepairPolicy {
  return (
    policyOfTags(instance.tags, time) ??
    (node === null ? null : policyOfTags(node.tags, time)) ??
    (group === null ? null : policyOfTags(group.tags, time)) ??
    policyOfTags(cluster.tags, time) ??
    cluster.ha.autorepair
  );
}

/** Whether `policy` includes starting the instance on another node. */
export function permitsFailover(policy: AutorepairPolicy): boolean {
  return autorepair_order.indexOf(policy) >= autorepair_order.indexOf('failover');
}

/** Whether `policy` includes moving the running instance off a node that is not well. */
export function permitsMigration(policy: AutorepairPolicy): boolean {
  return autorepair_order.indexOf(policy) >= autorepair_order.indexOf('migrate');
}

/** Whether `policy` includes making a lost copy of a disk anew, on another node. */
export function permitsFixStorage(policy: AutorepairPolicy): boolean {
  return autorepair_order.indexOf(policy) >= autorepair_order.indexOf('fix-storage');
}

/** Whether `policy` includes making an instance anew whose data is lost for good: no cheaper one does. */
export function permitsReinstall(policy: AutorepairPolicy): boolean {
  return policy === 'reinstall';
}

/**
 * Whether an instance's data is lost for good: every host that has any of it is off by an operator's word, in
 * the last boot that was seen of it, and marked offline besides. A host that is silent, or has no power, may
 * come back with its disks.
 */
export function isDataLost(
  instance: Pick<Instance, 'disk_template' | 'owner'>,
  disks: readonly Pick<Disk, 'dev_type' | 'mirror'>[],
  nodeOf: (uuid: string) => Pick<Node, 'offline' | 'word' | 'boot'> | undefined,
): boolean {
  if (disks.length === 0 || isReachableEverywhere(instance, disks)) return false;
  const kept = disks.flatMap(({ mirror }) => mirror?.kept ?? []).map(({ node }) => node);
  const holders = new Set([
    instance.owner.node,
    ...disks.flatMap(({ mirror }) => mirror?.nodes ?? []),
    ...kept,
  ]);
  return [...holders].every((uuid) => {
    const node = nodeOf(uuid);
    return node?.offline === true && node.word?.boot === node.boot;
  });
}

/** Whether every disk can be used from any node. */
export function isReachableEverywhere(
  instance: Pick<Instance, 'disk_template'>,
  disks: readonly Pick<Disk, 'dev_type'>[],
): boolean {
  return runsOnAnyNode(instance.disk_template) && disks.every((disk) => runsOnAnyNode(disk.dev_type));
}

/**
 * Whether its disks can be used elsewhere once its host is lost: from any node, or from the one that has the
 * other copy.
 */
export function outlivesItsHost(
  instance: Pick<Instance, 'disk_template'>,
  disks: readonly Pick<Disk, 'dev_type'>[],
): boolean {
  const mirrored = [instance.disk_template, ...disks.map((disk) => disk.dev_type)].every(isReplicated);
  return mirrored || isReachableEverywhere(instance, disks);
}

/**
 * Nodes whose copies of all of an instance's mirrored disks count; null: it has none, and any node that
 * reaches its disks will do.
 */
export function nodesInSync(disks: readonly Pick<Disk, 'mirror'>[]): ReadonlySet<string> | null {
  const sets = disks.flatMap(({ mirror }) => (mirror === undefined ? [] : [currentNodes(mirror)]));
  const [first] = sets;
  if (first === undefined) return null;
  return new Set(first.filter((node) => sets.every((set) => set.includes(node))));
}

/** With fewer hosts that may vote nobody can tell a lost peer from a lost link. */
const least_voting_nodes = 3;

/** What a cluster of these nodes cannot do, and what ends that; '' when enough of them may vote. */
export function tooFewHosts(nodes: readonly Pick<Node, 'master_capable'>[]): string {
  if (nodes.length === 1)
    return 'the cluster has a single node: if it fails, its instances are down until it is back';
  if (nodes.length === 0 || nodes.filter((node) => node.master_capable).length >= least_voting_nodes)
    return '';
  return 'fewer than three nodes can vote, so there is no automatic failover; if the only voter fails, you need skein cluster recover, which may lose the latest changes; add a witness as a third node: skein node add --vm-capable no';
}

/** The same of a cluster that has hosts enough, and lets too few of them vote; '' when it lets enough. */
export function tooSmallPool({ candidate_pool_size }: Pick<Cluster, 'candidate_pool_size'>): string {
  if (candidate_pool_size >= least_voting_nodes) return '';
  return `only one node votes, because candidate_pool_size is ${candidate_pool_size}: if it fails, HA-managed instances on all nodes are paused until it is back or you run skein cluster recover; for three voters: skein cluster modify --candidate-pool-size 3`;
}

/**
 * Whether a guest that is started now, under a new epoch, is to be guarded ({@link Instance.guarded}). `time`
 * in seconds.
 */
export function isToBeGuarded(
  cluster: Pick<Cluster, 'tags' | 'ha'>,
  instance: Pick<Instance, 'tags' | 'disk_template' | 'hypervisor'>,
  disks: readonly Pick<Disk, 'dev_type' | 'params'>[],
  group: Pick<NodeGroup, 'tags'> | null,
  nodes: Iterable<Pick<Node, 'master_capable'>>,
  time: number,
  node: Pick<Node, 'tags'> | null,
): boolean {
  let voting = 0;
  for (const node of nodes) if (node.master_capable) voting += 1;
  return voting >= least_voting_nodes && isProtected(cluster, instance, disks, group, time, node);
}

/**
 * May it be started elsewhere without a person? `node` owns it and is in `group` (null: unknown), `time` is
 * in seconds.
 */
export function isProtected(
  cluster: Pick<Cluster, 'tags' | 'ha'>,
  instance: Pick<Instance, 'tags' | 'disk_template'> & Partial<Pick<Instance, 'hypervisor'>>,
  disks: readonly Pick<Disk, 'dev_type' | 'params'>[],
  group: Pick<NodeGroup, 'tags'> | null,
  time: number,
  node: Pick<Node, 'tags'> | null,
): boolean {
  return (
    outlivesItsHost(instance, disks) &&
    !disks.some(isAsynchronous) &&
    hypervisorTraits(instance.hypervisor ?? '')?.unfenced === undefined &&
    permitsFailover(autorepairPolicy(cluster, group, instance, time, node))
  );
}

/**
 * With DRBD's protocols A and B, a write is acknowledged before the secondary has stored it, so a failover
 * could lose it.
 */
export function isAsynchronous({ dev_type, params }: Pick<Disk, 'dev_type' | 'params'>): boolean {
  return usesDrbd(dev_type) && (params?.['protocol'] ?? 'C') !== 'C';
}
