/**
 * Which operations have hooks: the name of their directories, what they tell beyond the object's own variables, and the
 * nodes where they run. The names are Ganeti's.
 */
import { findGroup } from '../opcodes/common/lookup.ts';
import type { Finding } from '../opcodes/verify/verify-checks.ts';
import { type Environment, named } from './hook-environment.ts';
import {
  cluster,
  connection,
  group,
  instance,
  modifiedInstance,
  modifiedNetwork,
  network,
  node,
  nodeName,
  removedNode,
  type Scene,
  type Subject,
  text,
  verified,
} from './hook-subjects.ts';

export type Places = 'nobody' | 'leader' | 'nodes' | 'leader-and-nodes';

export interface HookSpec {
  /** Of its directories, without `-pre.d` and `-post.d`. */
  readonly hook: string;
  readonly type: 'CLUSTER' | 'NODE' | 'GROUP' | 'NETWORK' | 'INSTANCE';
  /** null: there is none (any more). */
  readonly subject: (scene: Scene) => Subject | null;
  readonly env?: (scene: Scene, subject: Subject) => Environment;
  /** Where its pre hooks run: with the leader, `nodes` are those of the subject. `nobody`: it has none. */
  readonly pre: Places;
  readonly post: Places;
  /** The object takes the job with it: post hooks run before. */
  readonly ends_cluster?: true;
  /** The node cannot be asked afterwards: its own post hooks run before. */
  readonly ends_node?: true;
  /** What becomes of its result when post hooks fail. Absent: it stays. */
  readonly failed?: (result: unknown, failures: readonly string[]) => unknown;
}

/** Parameters of the job, as it was submitted, under the names of the variables. */
const given =
  (names: Readonly<Record<string, string>>, defaults: Readonly<Record<string, unknown>> = {}) =>
  ({ input }: Scene): Environment =>
    named(
      '',
      Object.fromEntries(Object.entries(names).map(([name, key]) => [name, input[key] ?? defaults[key]])),
    );

/** Of an instance that goes to another node. */
function move({ state, foretold, input }: Scene, { env }: Subject): Environment {
  const target = nodeName(state, foretold.target ?? input['target_node']);
  const { INSTANCE_PRIMARY: from = '', INSTANCE_SECONDARIES: second = '' } = env;
  return {
    OLD_PRIMARY: from,
    OLD_SECONDARY: second,
    NEW_PRIMARY: target,
    NEW_SECONDARY: second === '' ? '' : from,
  };
}

/** The UUIDs of the groups that a group's instances, or one instance, may go to: all others if none was named. */
function targetGroups({ state, input }: Scene, { uuid, nodes: [node = ''] }: Subject): Environment {
  const own = state.get('nodes', node)?.group ?? uuid;
  const refs: readonly unknown[] = Array.isArray(input['target_groups']) ? input['target_groups'] : [];
  const groups =
    refs.length === 0
      ? state.list('groups').filter((each) => each.uuid !== own)
      : refs.flatMap((ref) => findGroup(state, String(ref)) ?? []);
  return { TARGET_GROUPS: groups.map((each) => each.uuid).join(' ') };
}

/** Of an instance that is made of a backup. */
function imported({ state, input, foretold: { source } }: Scene): Environment {
  if (!source) return {};
  const { dir = input['src_path'], images = [] } = source.files ?? {};
  // Ganeti's scripts get this one as a list of Python's.
  const list = `[${images.map((path) => `'${path}'`).join(', ')}]`;
  return named('SRC_', { NODE: nodeName(state, source.node), PATH: dir, IMAGES: list });
}

const timeout = { shutdown_timeout: 120 };
const of_instance = {
  type: 'INSTANCE',
  subject: instance,
  pre: 'leader-and-nodes',
  post: 'leader-and-nodes',
} as const;
const of_cluster = { type: 'CLUSTER', subject: cluster, pre: 'leader', post: 'leader' } as const;
const of_group = { type: 'GROUP', subject: group, pre: 'leader', post: 'leader' } as const;
const of_network = { type: 'NETWORK', subject: network, pre: 'leader', post: 'leader' } as const;
const connects = { ...of_network, subject: connection, pre: 'nodes', post: 'nodes' } as const;

const verifies = {
  hook: 'cluster-verify',
  type: 'CLUSTER',
  subject: verified,
  pre: 'nobody',
  post: 'nodes',
} as const;

export const hooks_by_opcode: Readonly<Record<string, HookSpec>> = {
  OP_CLUSTER_DESTROY: { ...of_cluster, hook: 'cluster-destroy', pre: 'nobody', ends_cluster: true },
  OP_CLUSTER_POST_INIT: { ...of_cluster, hook: 'cluster-init', pre: 'nobody' },
  OP_CLUSTER_RENAME: { ...of_cluster, hook: 'cluster-rename', env: given({ NEW_NAME: 'name' }) },
  OP_CLUSTER_SET_PARAMS: { ...of_cluster, hook: 'cluster-modify', env: given({ NEW_VG_NAME: 'vg_name' }) },
  OP_CLUSTER_VERIFY_GROUP: { ...verifies, failed: () => false },
  OP_CLUSTER_VERIFY: {
    ...verifies,
    failed: (result, failures) => {
      const [, findings] = result as [boolean, readonly Finding[]];
      const found = failures.map((why): Finding => ['ERROR', 'ENODEHOOKS', 'node', '', why]);
      return [false, [...findings, ...found]];
    },
  },
  OP_NODE_REMOVE: {
    ...{ hook: 'node-remove', type: 'NODE', subject: removedNode, pre: 'nodes', post: 'nodes' },
    ends_node: true,
  },
  OP_NODE_SET_PARAMS: {
    ...{
      hook: 'node-modify',
      type: 'NODE',
      subject: node,
      pre: 'leader-and-nodes',
      post: 'leader-and-nodes',
    },
    env: given({
      MASTER_CANDIDATE: 'master_candidate',
      OFFLINE: 'offline',
      DRAINED: 'drained',
      MASTER_CAPABLE: 'master_capable',
      VM_CAPABLE: 'vm_capable',
    }),
  },
  OP_NODE_MIGRATE: { hook: 'node-migrate', type: 'NODE', subject: node, pre: 'leader', post: 'leader' },
  OP_GROUP_ADD: { ...of_group, hook: 'group-add' },
  OP_GROUP_SET_PARAMS: {
    ...{ ...of_group, hook: 'group-modify' },
    env: given({ NEW_ALLOC_POLICY: 'alloc_policy' }),
  },
  OP_GROUP_EVACUATE: {
    ...{ ...of_group, hook: 'group-evacuate', pre: 'leader-and-nodes', post: 'leader-and-nodes' },
    env: targetGroups,
  },
  OP_GROUP_REMOVE: { ...of_group, hook: 'group-remove' },
  OP_GROUP_RENAME: {
    ...{ ...of_group, hook: 'group-rename', pre: 'leader-and-nodes', post: 'leader-and-nodes' },
    env: given({ OLD_NAME: 'group_name', NEW_NAME: 'new_name' }),
  },
  OP_NETWORK_ADD: { ...of_network, hook: 'network-add' },
  OP_NETWORK_SET_PARAMS: { ...of_network, hook: 'network-modify', subject: modifiedNetwork },
  OP_NETWORK_REMOVE: { ...of_network, hook: 'network-remove' },
  OP_NETWORK_RENAME: {
    ...{ ...of_network, hook: 'network-rename', pre: 'leader-and-nodes', post: 'leader-and-nodes' },
    env: given({ OLD_NAME: 'network_name', NEW_NAME: 'new_name' }),
  },
  OP_NETWORK_CONNECT: {
    ...{ ...connects, hook: 'network-connect' },
    env: given(
      {
        GROUP_NETWORK_MODE: 'network_mode',
        GROUP_NETWORK_LINK: 'network_link',
        GROUP_NETWORK_VLAN: 'network_vlan',
      },
      { network_vlan: '' },
    ),
  },
  OP_NETWORK_DISCONNECT: { ...connects, hook: 'network-disconnect' },
  OP_INSTANCE_CREATE: {
    ...{ ...of_instance, hook: 'instance-add' },
    env: (scene) => ({
      ...given({ ADD_MODE: 'mode' })(scene),
      ...imported(scene),
    }),
  },
  OP_INSTANCE_REINSTALL: { ...of_instance, hook: 'instance-reinstall' },
  OP_BACKUP_EXPORT: {
    ...{ ...of_instance, hook: 'instance-export' },
    env: (scene) => ({
      ...given(
        {
          EXPORT_MODE: 'mode',
          EXPORT_DO_SHUTDOWN: 'shutdown',
          REMOVE_INSTANCE: 'remove_instance',
          SHUTDOWN_TIMEOUT: 'shutdown_timeout',
        },
        { ...timeout, mode: 'local', shutdown: true, remove_instance: false },
      )(scene),
      EXPORT_NODE: nodeName(scene.state, scene.foretold.target ?? scene.input['target_node']),
    }),
  },
  OP_INSTANCE_STARTUP: {
    ...{ ...of_instance, hook: 'instance-start' },
    env: given({ FORCE: 'force' }, { force: false }),
  },
  OP_INSTANCE_SHUTDOWN: {
    ...{ ...of_instance, hook: 'instance-stop' },
    env: given({ TIMEOUT: 'timeout' }, { timeout: 120 }),
  },
  OP_INSTANCE_REBOOT: {
    ...{ ...of_instance, hook: 'instance-reboot' },
    env: given(
      {
        IGNORE_SECONDARIES: 'ignore_secondaries',
        REBOOT_TYPE: 'reboot_type',
        SHUTDOWN_TIMEOUT: 'shutdown_timeout',
      },
      { ...timeout, ignore_secondaries: false },
    ),
  },
  OP_INSTANCE_SET_PARAMS: {
    ...{ ...of_instance, hook: 'instance-modify', subject: modifiedInstance },
    env: ({ input }) => {
      const template = text(input['disk_template']);
      const memory_mib = input['runtime_mem'];
      if (typeof memory_mib === 'number') return { RUNTIME_MEMORY: String(memory_mib) };
      return template === null ? {} : { NEW_DISK_TEMPLATE: template };
    },
  },
  OP_INSTANCE_FAILOVER: {
    ...{ ...of_instance, hook: 'instance-failover' },
    env: (scene, subject) => ({
      ...given(
        { IGNORE_CONSISTENCY: 'ignore_consistency', SHUTDOWN_TIMEOUT: 'shutdown_timeout' },
        { ...timeout, ignore_consistency: false },
      )(scene),
      ...move(scene, subject),
    }),
  },
  OP_INSTANCE_MIGRATE: {
    ...{ ...of_instance, hook: 'instance-migrate' },
    env: (scene, subject) => ({
      ...named('', {
        MIGRATE_LIVE: scene.input['mode'] !== 'non-live' && scene.input['live'] !== false,
        MIGRATE_CLEANUP: scene.input['cleanup'] ?? false,
      }),
      ...move(scene, subject),
    }),
  },
  OP_INSTANCE_REMOVE: {
    ...{ ...of_instance, hook: 'instance-remove', pre: 'leader' },
    env: given({ SHUTDOWN_TIMEOUT: 'shutdown_timeout' }, timeout),
  },
  OP_INSTANCE_GROW_DISK: {
    ...{ ...of_instance, hook: 'disk-grow' },
    env: given({ DISK: 'disk', AMOUNT: 'amount' }),
  },
  OP_INSTANCE_RENAME: {
    ...{ ...of_instance, hook: 'instance-rename' },
    env: given({ INSTANCE_NEW_NAME: 'new_name' }),
  },
  OP_INSTANCE_MOVE: {
    ...{ ...of_instance, hook: 'instance-move' },
    env: (scene) => ({
      ...given({ SHUTDOWN_TIMEOUT: 'shutdown_timeout' }, timeout)(scene),
      TARGET_NODE: nodeName(scene.state, scene.foretold.target ?? scene.input['target_node']),
    }),
  },
  OP_INSTANCE_RECREATE_DISKS: { ...of_instance, hook: 'instance-recreate-disks' },
  OP_INSTANCE_CHANGE_GROUP: {
    ...{ ...of_instance, hook: 'instance-change-group', pre: 'leader', post: 'leader' },
    env: targetGroups,
  },
  // It is started elsewhere, though on new disks.
  OP_INSTANCE_REMAKE: { ...of_instance, hook: 'instance-failover', env: move },
  OP_INSTANCE_REPLACE_DISKS: {
    ...{ ...of_instance, hook: 'mirrors-replace' },
    env: ({ state, input, foretold }, { env }) => ({
      MODE: String(input['mode'] ?? ''),
      NEW_SECONDARY: nodeName(state, foretold.target ?? input['remote_node']),
      OLD_SECONDARY: env['INSTANCE_SECONDARIES'] ?? '',
    }),
  },
};
