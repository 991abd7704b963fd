/** Recipes (generators of random jobs) for the life cycle of an instance and its disks. */
import { sim_os } from '../host/sim-drivers.ts';
import { onInstance, op, type Params, type Recipe, recipe, type Subject, whileStopped } from './recipe.ts';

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
  onInstance('INSTANCE_MIGRATE'),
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
  recipe('DISK_REMOVE', { disk: 'extra' }, (subject, main) => {
    const { instance_name, state } = subject;
    if (state.list('disks').some(({ detached }) => detached)) return [main];
    const change = (...disk: readonly unknown[]) =>
      op('INSTANCE_SET_PARAMS', { instance_name, disks: [disk] });
    const [stop, add, start] = whileStopped(subject, change('add', -1, { size: 1, name: 'extra' }));
    return [stop!, add!, change('detach', 'extra', {}), start!, main];
  }),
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
