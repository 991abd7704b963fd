/**
 * Decides which instances may fail over automatically (docs/internals/fencing.md). These instances are
 * paused, killed and fenced when their host is cut off. Every process on every node must reach the same
 * decision, so the functions are pure and take the time as a parameter.
 */
import { tiedDevice } from '../devices/pools.ts';
import { isReplicated, runsOnAnyNode, usesDrbd } from '../disk-templates.ts';
import { currentNodes } from '../disks/generations.ts';
import { hypervisorTraits } from '../hypervisors/index.ts';
import type { Cluster, Disk, HaParams, Instance, Node, NodeGroup } from '../model.ts';

export type AutorepairPolicy = HaParams['autorepair'];

/**
 * The autorepair policies from the least to the most invasive. Each policy also permits the repairs before
 * it.
 */
const autorepair_order: readonly AutorepairPolicy[] = [
  'off',
  'fix-storage',
  'migrate',
  'failover',
  'reinstall',
];
const tag_prefix = 'ganeti:watcher:autorepair:';
/**
 * The tag that suspends automatic repair. It may be followed by `:` and the time at which the suspension
 * ends.
 */
export const suspend_tag = `${tag_prefix}suspend`;

/**
 * Returns the autorepair policy that one object's tags set, or null if they set none. A suspension overrides
 * the other tags of the object.
 */
export function policyOfTags(tags: readonly string[], time: number): AutorepairPolicy | null {
  let enabled: AutorepairPolicy | null = null;
  for (const tag of tags) {
    if (!tag.startsWith(tag_prefix)) continue;
    if (tag === suspend_tag) return 'off';
    const rest = tag.slice(tag_prefix.length);
    if (rest.startsWith('suspend:')) {
      const until = Number(rest.slice('suspend:'.length));
      // A tag with an invalid end time still suspends repair, because that was clearly the intention.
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
      // Ganeti's repair tool, harep, records its progress in these tags, so they need no warning.
      .filter((tag) => !/^(pending|result):/.test(tag.slice(tag_prefix.length)))
      .map(
        (tag) =>
          `the tag ${tag} has no effect: expected it to end in ${autorepair_order.slice(1).join(', ')} or suspend; ` +
          `to turn repair off, use ${suspend_tag}`,
      )
  );
}

/**
 * Returns the autorepair policy of an instance. The first of these objects that has a policy tag decides: the
 * instance, its node, the node group, the cluster. Without any tag, the cluster's HA parameter applies. If
 * one object has several policy tags, the least invasive one counts. `time` is the current time in seconds,
 * for suspensions that have an end time.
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

/** Whether `policy` includes migrating the running instance off a node that is not healthy. */
export function permitsMigration(policy: AutorepairPolicy): boolean {
  return autorepair_order.indexOf(policy) >= autorepair_order.indexOf('migrate');
}

/** Whether `policy` includes re-creating a lost replica of a disk on another node. */
export function permitsFixStorage(policy: AutorepairPolicy): boolean {
  return autorepair_order.indexOf(policy) >= autorepair_order.indexOf('fix-storage');
}

/**
 * Whether `policy` includes re-creating an instance whose data is permanently lost. Only the most invasive
 * policy does.
 */
export function permitsReinstall(policy: AutorepairPolicy): boolean {
  return policy === 'reinstall';
}

/**
 * Whether an instance's data is permanently lost. Every host that has any of the data must be marked offline,
 * and an operator must have confirmed that the host is off (`word`) since its last known boot. It is not
 * enough that a host is unreachable or powered off, because it may come back with its disks.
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
 * Whether the instance's disks can still be used after its host is lost, either from any node or from the
 * node with the secondary replicas.
 */
export function outlivesItsHost(
  instance: Pick<Instance, 'disk_template'>,
  disks: readonly Pick<Disk, 'dev_type'>[],
): boolean {
  const mirrored = [instance.disk_template, ...disks.map((disk) => disk.dev_type)].every(isReplicated);
  return mirrored || isReachableEverywhere(instance, disks);
}

/**
 * Returns the nodes that have current replicas of all these mirrored disks. Returns null if no disk is
 * mirrored, so that any node that can access the disks will do.
 */
export function nodesInSync(disks: readonly Pick<Disk, 'mirror'>[]): ReadonlySet<string> | null {
  const sets = disks.flatMap(({ mirror }) => (mirror === undefined ? [] : [currentNodes(mirror)]));
  const [first] = sets;
  if (first === undefined) return null;
  return new Set(first.filter((node) => sets.every((set) => set.includes(node))));
}

/** With fewer voters, a node cannot distinguish a failed peer from a failed network link. */
const min_voting_nodes = 3;

/** Returns a warning that explains the consequences if too few nodes can vote, or '' if there are enough. */
export function tooFewHosts(nodes: readonly Pick<Node, 'master_capable'>[]): string {
  if (nodes.length === 1)
    return 'the cluster has a single node: if it fails, its instances are down until it is back';
  if (nodes.length === 0 || nodes.filter((node) => node.master_capable).length >= min_voting_nodes) return '';
  return 'fewer than three nodes can vote, so there is no automatic failover; if the only voter fails, you need skein cluster recover, which may lose the latest changes; add a witness as a third node: skein node add --vm-capable no';
}

/**
 * Returns a warning if `candidate_pool_size` lets too few nodes vote for automatic failover, and otherwise
 * ''.
 */
export function tooSmallPool({ candidate_pool_size }: Pick<Cluster, 'candidate_pool_size'>): string {
  if (candidate_pool_size >= min_voting_nodes) return '';
  return `only one node votes, because candidate_pool_size is ${candidate_pool_size}: if it fails, HA-managed instances on all nodes are paused until it is back or you run skein cluster recover; for three voters: skein cluster modify --candidate-pool-size 3`;
}

/**
 * Whether a guest that starts now should be HA-managed ({@link Instance.guarded}). Its host then stops it
 * when the host's lease expires, so that it can fail over safely. `time` is in seconds.
 */
export function isToBeGuarded(
  cluster: Pick<Cluster, 'tags' | 'ha'>,
  instance: Pick<Instance, 'tags' | 'disk_template' | 'hypervisor' | 'devices'>,
  disks: readonly Pick<Disk, 'dev_type' | 'params'>[],
  group: Pick<NodeGroup, 'tags'> | null,
  nodes: Iterable<Pick<Node, 'master_capable'>>,
  time: number,
  node: Pick<Node, 'tags'> | null,
): boolean {
  let voting = 0;
  for (const node of nodes) if (node.master_capable) voting += 1;
  return voting >= min_voting_nodes && isProtected(cluster, instance, disks, group, time, node);
}

/**
 * Whether the instance may fail over automatically. `node` is its owner and `group` is that node's group;
 * null means unknown. `time` is in seconds.
 */
export function isProtected(
  cluster: Pick<Cluster, 'tags' | 'ha'>,
  instance: Pick<Instance, 'tags' | 'disk_template'> & Partial<Pick<Instance, 'hypervisor' | 'devices'>>,
  disks: readonly Pick<Disk, 'dev_type' | 'params'>[],
  group: Pick<NodeGroup, 'tags'> | null,
  time: number,
  node: Pick<Node, 'tags'> | null,
): boolean {
  return (
    outlivesItsHost(instance, disks) &&
    tiedDevice(instance) === undefined &&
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
