/**
 * Looks up the objects that an opcode's parameters refer to, and computes their locks. Wherever a name is
 * accepted, a UUID is accepted too.
 */

import type { StateView } from '../../../config/api.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import { isToBeGuarded } from '../../../config/ha/protected.ts';
import { cluster_key } from '../../../config/keys.ts';
import type {
  Cluster,
  Instance,
  LockRequest,
  Network,
  Node,
  NodeGroup,
  Owner,
} from '../../../config/model.ts';
import { snapshotsOf } from '../../../config/snapshots/snapshots.ts';
import type { DiskSpec } from '../../../drivers/storage/types.ts';
import { because } from '../../../errors/error-info.ts';
import { shellWord } from '../../../text/escape.ts';
import { name, nullable, optional, shorten, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';

/** Ganeti's pair of parameters for an instance. */
export const instance_ref = { instance_name: optional(name, ''), instance_uuid: nullable(name) };
export const node_ref = { node_name: optional(name, ''), node_uuid: nullable(name) };

/**
 * Returns the reference to an object: its UUID if one is given, and otherwise its name. Throws if neither is
 * given.
 */
export function refOf(kind: string, given_name: string | null, uuid: string | null): string {
  const ref = uuid ?? given_name ?? '';
  if (ref === '') throw wrongInput(`no ${kind} was given: expected a name or UUID`);
  return ref;
}

function unknown(kind: string, ref: string): OpError {
  return new OpError(
    'OpPrereqError',
    `there is no ${kind} ${shorten(ref)}`,
    'unknown_entity',
    because('not-found', { kind, name: ref }),
  );
}

export function clusterOf(state: StateView): Cluster {
  const cluster = state.get('cluster', cluster_key);
  if (!cluster) throw new OpError('OpPrereqError', 'there is no cluster', 'wrong_state');
  return cluster;
}

/**
 * @param os The OS to install, as `name` or `name+variant`.
 * @throws OpError if this variant or the whole OS is blacklisted.
 */
export function refuseBlacklisted(cluster: Cluster, os: string): void {
  const listed = [os, os.split('+')[0]!].find((each) => cluster.blacklisted_os?.includes(each));
  if (listed !== undefined)
    throw new OpError(
      'OpPrereqError',
      `OS ${listed} is blacklisted; to allow it: skein os modify --blacklisted no ${shellWord(listed)}`,
      'wrong_state',
    );
}

export function findNode(state: StateView, ref: string): Node | undefined {
  return state.get('nodes', ref) ?? state.list('nodes').find((node) => node.name === ref);
}

export function needNode(state: StateView, ref: string): Node {
  const node = findNode(state, ref);
  if (!node) throw unknown('node', ref);
  return node;
}

export function findGroup(state: StateView, ref: string): NodeGroup | undefined {
  return state.get('groups', ref) ?? state.list('groups').find((group) => group.name === ref);
}

export function needGroup(state: StateView, ref: string): NodeGroup {
  const group = findGroup(state, ref);
  if (!group) throw unknown('node group', ref);
  return group;
}

export function findNetwork(state: StateView, ref: string): Network | undefined {
  return state.get('networks', ref) ?? state.list('networks').find((network) => network.name === ref);
}

export function needNetwork(state: StateView, ref: string): Network {
  const network = findNetwork(state, ref);
  if (!network) throw unknown('network', ref);
  return network;
}

/** Returns the group of a node, or null if the node or its group does not exist. */
export function groupOfNode(state: StateView, node_uuid: string): NodeGroup | null {
  const node = state.get('nodes', node_uuid);
  return (node && state.get('groups', node.group)) ?? null;
}

/**
 * Returns the UUIDs of the nodes that a maintenance covers: the named nodes, or else all nodes of the group
 * or of the cluster. Offline nodes are skipped.
 * @throws OpError if a node or the group does not exist, or if a named node is offline or in another group.
 */
export function nodesToReboot(
  state: StateView,
  refs: readonly string[],
  group_ref: string | null,
): readonly string[] {
  const group = group_ref === null ? null : needGroup(state, group_ref);
  if (refs.length > 0) {
    return refs.map((ref) => {
      const node = needNode(state, ref);
      if (node.offline)
        throw new OpError('OpPrereqError', `node ${node.name} is marked offline`, 'wrong_state');
      if (group !== null && node.group !== group.uuid)
        throw new OpError('OpPrereqError', `node ${node.name} is not in group ${group.name}`, 'wrong_input');
      return node.uuid;
    });
  }
  return state
    .list('nodes')
    .filter((node) => !node.offline && (group === null || node.group === group.uuid))
    .map(({ uuid }) => uuid);
}

export function findInstance(state: StateView, ref: string): Instance | undefined {
  return state.get('instances', ref) ?? state.find('instances', `name ${ref}`)[0];
}

export function needInstance(state: StateView, ref: string): Instance {
  const instance = findInstance(state, ref);
  if (!instance) throw unknown('instance', ref);
  return instance;
}

export const cluster_shared: LockRequest = { name: 'cluster', exclusive: false };
/** Serializes changes of the cluster's own parameters, without blocking other jobs. */
export const cluster_params: LockRequest = { name: 'cluster/params', exclusive: true };

export function nodeLock(uuid: string, exclusive: boolean): LockRequest {
  return { name: `node/${uuid}`, exclusive };
}

export function groupLock(uuid: string, exclusive: boolean): LockRequest {
  return { name: `group/${uuid}`, exclusive };
}

export function networkLock(state: StateView, ref: string, exclusive: boolean): LockRequest {
  return { name: `network/${findNetwork(state, ref)?.uuid ?? ref}`, exclusive };
}

/**
 * Returns an exclusive lock on the instance, and a shared lock on its node so that the node is not removed or
 * marked offline during the job.
 */
export function instanceLocks(state: StateView, ref: string): readonly LockRequest[] {
  const instance = findInstance(state, ref);
  const own: LockRequest = { name: `instance/${instance?.name ?? ref}`, exclusive: true };
  return instance ? [cluster_shared, own, nodeLock(instance.owner.node, false)] : [cluster_shared, own];
}

/**
 * Returns {@link instanceLocks}, plus shared locks on the nodes that have a replica of the instance's disks.
 * @param former Whether to include nodes that still have a replaced replica.
 */
export function diskLocks(state: StateView, ref: string, former = true): readonly LockRequest[] {
  const disks = findInstance(state, ref)?.disks.flatMap((uuid) => state.get('disks', uuid) ?? []) ?? [];
  const nodes = new Set(
    disks.flatMap(({ mirror }) => [...(mirror?.nodes ?? []), ...((former && mirror?.stale) || [])]),
  );
  return [...instanceLocks(state, ref), ...[...nodes].map((node) => nodeLock(node, false))];
}

/**
 * Returns the locks for moving an instance, which keep the possible target nodes from being removed during
 * the job.
 * @param target The target node, or null if placement will choose it. Null locks all nodes.
 */
export function moveLocks(state: StateView, ref: string, target: string | null): readonly LockRequest[] {
  const named = target === null ? undefined : findNode(state, target);
  const nodes = named ? [named] : state.list('nodes');
  return [...instanceLocks(state, ref), ...nodes.map((node) => nodeLock(node.uuid, false))];
}

/** The fields of a move's or a conversion's plan that determine its locks. */
interface ChosenNodes {
  readonly facts?: Pick<InstanceFacts, 'owner'>;
  readonly target?: { readonly uuid: string };
  readonly second?: string | null;
}

/**
 * Returns the subset of {@link moveLocks} that is still needed once the plan has chosen nodes: the instance's
 * former, current and future nodes. Returns null if the plan has not chosen yet.
 */
export function chosenLocks(
  { instance }: { readonly instance: string },
  state: StateView,
  plan: unknown,
): readonly LockRequest[] | null {
  const { facts, target, second } = (plan ?? {}) as ChosenNodes;
  const chosen = [target?.uuid, second].filter((node) => typeof node === 'string');
  if (facts === undefined || chosen.length === 0) return null;
  return [
    ...diskLocks(state, instance),
    ...[facts.owner.node, ...chosen].map((node) => nodeLock(node, false)),
  ];
}

/** Whether the node is lost or fenced, so that no request can reach it or the guests that it had. */
export const isLost = ({ health }: Node): boolean => health === 'lost' || health === 'fenced';

/** Describes why a node that is offline or not healthy gets no work. The text follows "is" in a message. */
export const unavailableText = ({ offline, health }: Node): string =>
  !offline && health === 'returning'
    ? 'returning, and takes work again after about a minute'
    : 'offline or down';

/**
 * The facts about an instance that an opcode needs, as plain data. They are recorded once, so that a new
 * leader that resumes the job uses the same values.
 */
export interface InstanceFacts {
  readonly uuid: string;
  readonly name: string;
  readonly running_size?: Instance['running_size'];
  readonly hypervisor: string;
  readonly disk_template: string;
  readonly admin_state: Instance['admin_state'];
  readonly admin_state_source: Instance['admin_state_source'];
  readonly owner: Owner;
  readonly node_name: string;
  /**
   * The current boot counter of the instance's node. If it differs from `owner.boot`, the node has restarted
   * since it became the owner.
   */
  readonly node_boot: number;
  readonly node_offline: boolean;
  /**
   * Set if the instance is only a reservation and has not been created yet. Only {@link factsOfAny} returns
   * facts with this flag.
   */
  readonly forthcoming?: true;
  /**
   * The reason why the node has given up the guest and will not start it again under the current
   * `owner.epoch`, which counts ownership changes. Undefined if the node may start it.
   */
  readonly released?: string;
  readonly disks: readonly {
    readonly template: string;
    readonly spec: DiskSpec;
    /** The other nodes that have a replica of the disk. Undefined if the disk is not mirrored. */
    readonly others?: readonly string[];
  }[];
  /** The uuids of its snapshots. Absent if it has none. */
  readonly snapshots?: readonly string[];
  /**
   * The disks and NICs that were removed from the configuration while the running guest still has them. See
   * {@link Instance}.
   */
  readonly retired?: {
    readonly disks: readonly { readonly template: string; readonly spec: DiskSpec; readonly keep: boolean }[];
    readonly nics: Instance['nics'];
  };
}

/**
 * @throws OpError if the instance does not exist, or is forthcoming. No host can act on a forthcoming
 * instance.
 */
export function instanceFacts(state: StateView, ref: string): InstanceFacts {
  const facts = factsOfAny(state, ref);
  if (!facts.forthcoming) return facts;
  throw new OpError(
    'OpPrereqError',
    `instance ${facts.name} is only reserved (forthcoming); create it first: skein instance add --commit ${facts.name}`,
    'wrong_state',
  );
}

/** Like {@link instanceFacts}, but also accepts a forthcoming instance. */
export function factsOfAny(state: StateView, ref: string): InstanceFacts {
  const instance = needInstance(state, ref);
  const node = state.get('nodes', instance.owner.node);
  if (!node)
    throw new OpError(
      'OpExecError',
      `instance ${instance.name} belongs to the unknown node ${instance.owner.node}`,
      'internal_error',
    );
  const snapshots = snapshotsOf(state, instance.uuid).map(({ uuid }) => uuid);
  return {
    ...(instance.running_size && { running_size: instance.running_size }),
    uuid: instance.uuid,
    name: instance.name,
    hypervisor: instance.hypervisor,
    disk_template: instance.disk_template,
    admin_state: instance.admin_state,
    admin_state_source: instance.admin_state_source,
    owner: instance.owner,
    node_name: node.name,
    node_boot: node.boot,
    node_offline: node.offline,
    ...(instance.forthcoming && { forthcoming: true }),
    ...(instance.released === undefined ? {} : { released: instance.released.text }),
    disks: instance.disks.map((uuid, index) => diskOf(state, instance, uuid, index)),
    ...(snapshots.length > 0 && { snapshots }),
    ...(instance.retired && {
      retired: {
        ...instance.retired,
        disks: instance.retired.disks.map(({ uuid, keep }, at) => ({
          ...diskOf(state, instance, uuid, instance.disks.length + at),
          keep,
        })),
      },
    }),
  };
}

/**
 * Returns whether the next assignment of the instance to a node would change its `guarded` flag, which says
 * that its host stops the guest when cut off, so that it can fail over. Tags, policies or the set of hosts
 * may have changed since the flag was set.
 * @param wall_s The current time in seconds.
 */
export function guardWouldChange(state: StateView, uuid: string, wall_s: number): boolean {
  const instance = needInstance(state, uuid);
  const node = state.get('nodes', instance.owner.node);
  const disks = instance.disks.map((disk) => state.get('disks', disk)).filter((disk) => disk !== undefined);
  const group = (node && state.get('groups', node.group)) ?? null;
  const nodes = state.list('nodes');
  const guarded = isToBeGuarded(clusterOf(state), instance, disks, group, nodes, wall_s, node ?? null);
  return guarded !== instance.guarded;
}

function diskOf(
  state: StateView,
  { name: instance_name, owner }: Instance,
  uuid: string,
  index: number,
): InstanceFacts['disks'][number] {
  const disk = state.get('disks', uuid);
  if (!disk)
    throw new OpError(
      'OpExecError',
      `disk ${uuid} of instance ${instance_name} is not in the configuration`,
      'internal_error',
    );
  const { mirror } = disk;
  const spec = volumeSpec(disk, instance_name, index);
  const others = mirror && [...mirror.nodes, ...(mirror.stale ?? [])].filter((node) => node !== owner.node);
  return { template: disk.dev_type, spec, ...(others === undefined ? {} : { others }) };
}
