/** Recipes (generators of random jobs) for the life cycle of an instance and its disks. */
import { isReplicated, isShared } from '../../../src/config/disk-templates.ts';
import type { Disk, OpInput } from '../../../src/config/model.ts';
import { allPools } from '../../../src/config/storage/pools.ts';
import { sim_os } from '../host/sim-drivers.ts';
import {
  type Frame,
  onInstance,
  op,
  type Params,
  type Recipe,
  recipe,
  type Subject,
  whileStopped,
} from './recipe.ts';

export const recipe_templates = ['sharedfile', 'mirror', 'file'] as const;
const soon = { shutdown_timeout: 2 };

/** The parameters that create a small instance. */
export function smallInstance(instance_name: string, disk_template: string): Params {
  const beparams = { maxmem: 256, minmem: 256 };
  return {
    mode: 'create',
    instance_name,
    disk_template,
    disks: [{ size: 2 }],
    nics: [{}],
    beparams,
    os_type: sim_os,
  };
}

const created = ({ new_name, knobs }: Subject): Params =>
  smallInstance(new_name, knobs.pick(recipe_templates));
const tagged = ({ instance_name }: Subject): Params => ({
  kind: 'instance',
  name: instance_name,
  tags: ['rare'],
});

const withDetached: Frame = (subject, main) => {
  const { instance_name, state } = subject;
  if (state.list('disks').some(({ detached }) => detached)) return [main];
  const change = (...disk: readonly unknown[]) => op('INSTANCE_SET_PARAMS', { instance_name, disks: [disk] });
  const [stop, add, start] = whileStopped(subject, change('add', -1, { size: 1, name: 'extra' }));
  return [stop!, add!, change('detach', 'extra', {}), start!, main];
};

/** Disks move back and forth between a default pool and a pool that is named after its kind. */
function otherPool(disk: Disk | undefined, { instance }: Subject): string {
  const kind = isShared(disk?.dev_type ?? instance.disk_template) ? 'shared-dir' : 'dir';
  return disk?.params?.['pool'] === kind ? `default-${kind}` : kind;
}

/** Adds the pool that a move names, unless it exists. */
function addPool({ state }: Subject, { pool }: Params): readonly OpInput[] {
  if (allPools(state).some(({ name }) => name === pool)) return [];
  return [op('POOL_ADD', { pool_name: pool, kind: pool, location: `/moved/${pool}` })];
}

export const instance_recipes: readonly Recipe[] = [
  recipe('INSTANCE_CREATE', created),
  recipe('INSTANCE_MULTI_ALLOC', (subject) => ({ instances: [op('INSTANCE_CREATE', created(subject))] })),
  onInstance('INSTANCE_SHUTDOWN', () => ({ timeout: 2 })),
  onInstance('INSTANCE_STARTUP'),
  onInstance('INSTANCE_REBOOT', ({ knobs }) => ({
    ...soon,
    reboot_type: knobs.pick(['soft', 'hard', 'full']),
  })),
  onInstance('INSTANCE_FAILOVER', () => soon),
  onInstance('INSTANCE_MIGRATE', ({ instance, node_name }) =>
    isReplicated(instance.disk_template) ? { target_node: node_name, allow_new_replica: true } : {},
  ),
  onInstance('INSTANCE_MOVE', ({ node_name }) => ({ ...soon, target_node: node_name })),
  onInstance('INSTANCE_SET_PARAMS', ({ knobs }) => ({ beparams: { vcpus: knobs.integer(1, 4) } })),
  onInstance('INSTANCE_REINSTALL', () => ({ os_type: sim_os }), whileStopped),
  onInstance('INSTANCE_GROW_DISK', () => ({ disk: 0, amount: 1 })),
  onInstance('INSTANCE_REPLACE_DISKS', ({ knobs }) => ({
    mode: knobs.pick(['replace_new_secondary', 'replace_on_secondary']),
  })),
  onInstance('INSTANCE_AWAIT_SYNC'),
  onInstance('INSTANCE_VERIFY_DISKS'),
  onInstance('INSTANCE_ACTIVATE_DISKS'),
  onInstance('INSTANCE_DEACTIVATE_DISKS', () => ({}), whileStopped),
  onInstance('INSTANCE_CONSOLE'),
  recipe('INSTANCE_QUERY_DATA', ({ instance_name }) => ({ instances: [instance_name] })),
  recipe('DISK_REMOVE', { disk: 'extra' }, withDetached),
  recipe(
    'DISK_MOVE',
    (subject) => ({
      disk: 'extra',
      pool: otherPool(
        subject.state.list('disks').find(({ detached }) => detached),
        subject,
      ),
    }),
    (subject, main) => [...addPool(subject, main), ...withDetached(subject, main)],
  ),
  onInstance(
    'INSTANCE_MOVE_DISK',
    (subject) => ({
      disks: [0],
      pool: otherPool(subject.state.get('disks', subject.instance.disks[0] ?? ''), subject),
    }),
    (subject, main) => [
      ...addPool(subject, main),
      ...(subject.knobs.chance(0.3) ? whileStopped(subject, main) : [main]),
    ],
  ),
  recipe('POOL_DRAIN', { pool_name: 'dir', target_pool: 'default-dir' }, (subject, main) => [
    ...addPool(subject, { pool: 'dir' }),
    main,
  ]),
  recipe('TAGS_SET', tagged),
  recipe('TAGS_DEL', tagged, (subject, main) => [op('TAGS_SET', tagged(subject)), main]),
  recipe('TAGS_GET', ({ instance_name }) => ({ kind: 'instance', name: instance_name })),
  onInstance(
    'INSTANCE_RENAME',
    ({ new_name }) => ({ new_name, name_check: false, ip_check: false }),
    (subject, main) => whileStopped(subject, main).slice(0, -1),
  ),
  onInstance('INSTANCE_REMOVE', () => soon),
];
