/** Recipes (generators of random jobs) for the cluster, its groups, networks and nodes. */
import { type Frame, needing, onInstance, op, type Recipe, recipe } from './recipe.ts';

const names = { output_fields: ['name'] };
const first_group = { group_name: 'default' };
const rack = { group_name: 'rack' };
const burnin = { run: '11111111-2222-4333-8444-555555555555' };
const lan = { network_name: 'lan' };
const link = { ...lan, ...first_group, network_mode: 'bridged', network_link: 'br0' };

const add_rack = recipe('GROUP_ADD', rack);
const add_lan = recipe('NETWORK_ADD', { ...lan, network: '198.51.100.0/24' });
const withRack = (frame?: Frame): Frame =>
  needing(({ state }) => state.list('groups').some(({ name }) => name === rack.group_name), add_rack, frame);
const withLan = (frame?: Frame): Frame =>
  needing(({ state }) => state.list('networks').some(({ vni }) => vni === undefined), add_lan, frame);

const reading: readonly Recipe[] = [
  recipe('CLUSTER_QUERY'),
  recipe('CLUSTER_CONFIG_QUERY', { output_fields: ['cluster_name'] }),
  recipe('CLUSTER_VERIFY'),
  recipe('CLUSTER_VERIFY_CONFIG'),
  recipe('CLUSTER_VERIFY_GROUP', first_group),
  recipe('CLUSTER_VERIFY_DISKS'),
  recipe('GROUP_VERIFY_DISKS', first_group),
  recipe('QUERY', { what: 'os', fields: ['name'] }),
  recipe('QUERY_FIELDS', { what: 'os' }),
  recipe('OS_DIAGNOSE', names),
  recipe('EXT_STORAGE_DIAGNOSE', names),
  recipe('NODE_QUERY_STORAGE', names),
  recipe('NODE_QUERYVOLS', names),
  recipe('TAGS_SEARCH', { pattern: 'rare' }),
  recipe('TEST_ALLOCATOR', ({ instance_name }) => ({
    direction: 'in',
    mode: 'relocate',
    name: instance_name,
  })),
  recipe('TEST_DUMMY', { result: 1 }),
  recipe('TEST_JQUEUE'),
];

const configuring: readonly Recipe[] = [
  recipe('CLUSTER_POST_INIT'),
  recipe('CLUSTER_REDIST_CONF'),
  recipe('CLUSTER_UPGRADE'),
  recipe('CLUSTER_REPAIR_DISK_SIZES'),
  recipe('CLUSTER_RENEW_CRYPTO', { rapi_certificate: true }),
  recipe('CLUSTER_SET_PARAMS', ({ knobs }) => ({ max_running_jobs: knobs.pick([4, 20]) })),
  recipe('CLUSTER_DEACTIVATE_MASTER_IP', {}, (_subject, main) => [main, op('CLUSTER_ACTIVATE_MASTER_IP')]),
  recipe('CLUSTER_ACTIVATE_MASTER_IP'),
  add_lan,
  recipe('NETWORK_SET_PARAMS', { ...lan, gateway: '198.51.100.1' }, withLan()),
  recipe(
    'NETWORK_RENAME',
    { ...lan, new_name: 'wan' },
    withLan((_subject, main) => [
      main,
      op('NETWORK_RENAME', { network_name: 'wan', new_name: lan.network_name }),
    ]),
  ),
  recipe('NETWORK_CONNECT', link, withLan()),
  recipe('NETWORK_DISCONNECT', { ...lan, ...first_group }, withLan()),
  recipe('NETWORK_REMOVE', lan, withLan()),
  add_rack,
  recipe('GROUP_SET_PARAMS', { ...rack, alloc_policy: 'last_resort' }, withRack()),
  recipe(
    'GROUP_RENAME',
    { ...rack, new_name: 'row' },
    withRack((_subject, main) => [
      main,
      op('GROUP_RENAME', { group_name: 'row', new_name: rack.group_name }),
    ]),
  ),
  recipe('GROUP_REMOVE', rack, withRack()),
];

const on_nodes: readonly Recipe[] = [
  recipe('TEST_DELAY', ({ node_name }) => ({ duration: 1, on_nodes: [node_name], no_locks: false })),
  recipe('RESTRICTED_COMMAND', ({ node_name, knobs }) => ({
    command: 'uptime',
    nodes: [node_name],
    use_locking: knobs.chance(0.5),
  })),
  recipe('HOOKS_RUN', ({ instance }) => ({ hook: 'instance-start', nodes: [instance.owner.node], env: {} })),
  recipe(
    'OOB_COMMAND',
    ({ node_name }) => ({ command: 'power-status', node_names: [node_name] }),
    ({ node_name }, main) => [op('NODE_SET_PARAMS', { node_name, ndparams: { oob_program: '/oob' } }), main],
  ),
  recipe('CLUSTER_BURNIN', { ...burnin, idle_timeout: 2 }),
  recipe('BALANCE_RUN', { max_moves: 2, min_gain: 0.001 }),
  recipe('NODE_MIGRATE', ({ node_name }) => ({ node_name })),
  recipe('NODE_EVACUATE', ({ node_name }) => ({ node_name, mode: 'all' })),
  recipe('BURNIN_DISCONNECT', ({ node_name }) => ({ ...burnin, node_name })),
  recipe('NODE_SET_PARAMS', ({ node_name }) => ({ node_name, drained: false })),
  recipe('NODE_UNDRAIN', ({ node_name }) => ({ node_name })),
  recipe('MAINTENANCE_RUN', ({ node_name }) => ({
    nodes: [node_name],
    reboot_timeout: 120,
    shutdown_timeout: 2,
  })),
  recipe('NODE_POWERCYCLE', ({ node_name }) => ({ node_name })),
  // The second group has one node at most, so that most instances keep a node to fail over to.
  recipe(
    'GROUP_ASSIGN_NODES',
    ({ state, node_name }) => {
      const away = state
        .list('nodes')
        .find(({ group }) => state.get('groups', group)?.name !== first_group.group_name);
      return away ? { ...first_group, nodes: [away.name] } : { ...rack, nodes: [node_name] };
    },
    withRack(),
  ),
  onInstance('INSTANCE_CHANGE_GROUP'),
  recipe('GROUP_EVACUATE', rack),
];

export const cluster_recipes: readonly Recipe[] = [...reading, ...configuring, ...on_nodes];
