/** Recipes (generators of random jobs) for backups, schedules, exports, snapshots, clones and images. */
import { snapshotsOf } from '../../../src/config/snapshots/snapshots.ts';
import { needing, onInstance, type Recipe, recipe, type Subject, whileStopped } from './recipe.ts';

/** The name of the backup target (a place to store backups) that the workload adds at its start. */
export const target = 'vault';
const spare = { target: 'spare' };
const safe = { target: 'safe' };
const schedule = { schedule_name: 'often' };
const snapshot = { snapshot_name: 'before' };
const image = { image_name: 'debian' };
const unknown_id = '20270101T000000Z-000000';

const add_spare = recipe('BACKUP_TARGET_ADD', { ...spare, kind: 'shared', location: '/spare', format: 2 });
const add_safe = recipe('BACKUP_TARGET_ADD', {
  ...safe,
  kind: 'shared',
  location: '/safe',
  encryption_key_secret: 'simulated',
  key_saved: true,
});
const add_backup = onInstance('BACKUP_CREATE', () => ({ target }));
const add_schedule = recipe('BACKUP_SCHEDULE_ADD', {
  ...schedule,
  target,
  at: '*/20 * * * *',
  all: true,
  keep_last: 2,
});
const add_snapshot = onInstance('SNAPSHOT_CREATE', () => snapshot);
const add_image = recipe('IMAGE_ADD', { ...image, source: 'https://images.example.org/debian.raw' });

const hasBackup = ({ backup_ids }: Subject): boolean => backup_ids.length > 0;
const hasSnapshot = ({ state, instance }: Subject): boolean => snapshotsOf(state, instance.uuid).length > 0;
const withBackup = needing(hasBackup, add_backup);
const withSnapshot = needing(hasSnapshot, add_snapshot);
const withSchedule = needing(({ state }) => state.count('backup_schedules') > 0, add_schedule);

export const data_recipes: readonly Recipe[] = [
  add_spare,
  recipe(
    'BACKUP_TARGET_REMOVE',
    spare,
    needing(({ state }) => state.get('backup_targets', spare.target) !== undefined, add_spare),
  ),
  recipe('BACKUP_TARGET_SET_PARAMS', ({ knobs }) => ({ target, timeout: knobs.integer(60, 600) })),
  recipe('BACKUP_TARGET_TAKE_OVER', { target }),
  recipe(
    'BACKUP_CONFIG',
    safe,
    needing(({ state }) => state.get('backup_targets', safe.target) !== undefined, add_safe),
  ),
  add_backup,
  onInstance('BACKUP_VERIFY', () => ({ target }), withBackup),
  onInstance('BACKUP_VERIFY', () => ({ target, boot: true }), withBackup),
  onInstance('BACKUP_RESTORE', () => ({ target }), needing(hasBackup, add_backup, whileStopped)),
  onInstance('BACKUP_RESTORE', ({ new_name }) => ({ target, new_name }), withBackup),
  onInstance('BACKUP_PRUNE', () => ({ target, keep_last: 1 })),
  // A backup followed by a prune, which is the job that a backup schedule submits.
  onInstance(
    'BACKUP_PRUNE',
    () => ({ target, keep_last: 1 }),
    needing(() => false, add_backup),
  ),
  onInstance('BACKUP_DELETE', ({ backup_ids }) => ({ target, ids: [backup_ids[0] ?? unknown_id] })),
  add_schedule,
  recipe(
    'BACKUP_SCHEDULE_SET_PARAMS',
    ({ knobs }) => ({ ...schedule, parallel: knobs.integer(1, 4) }),
    withSchedule,
  ),
  recipe('BACKUP_SCHEDULE_RUN', schedule),
  recipe('BACKUP_SCHEDULE_REMOVE', schedule, withSchedule),
  onInstance('BACKUP_PREPARE', () => ({ mode: 'local' })),
  onInstance('BACKUP_EXPORT', ({ node_name }) => ({ target_node: node_name, shutdown: false })),
  onInstance('BACKUP_EXPORT', ({ node_name }) => ({
    target_node: node_name,
    shutdown: true,
    shutdown_timeout: 2,
  })),
  onInstance('BACKUP_REMOVE'),
  add_snapshot,
  onInstance('SNAPSHOT_ROLLBACK', () => snapshot, needing(hasSnapshot, add_snapshot, whileStopped)),
  onInstance('INSTANCE_CLONE', ({ new_name }) => ({ new_name })),
  onInstance('INSTANCE_CLONE', ({ new_name }) => ({ new_name, ...snapshot }), withSnapshot),
  onInstance('SNAPSHOT_REMOVE', () => snapshot, withSnapshot),
  add_image,
  recipe(
    'IMAGE_REMOVE',
    image,
    needing(({ state }) => state.count('images') > 0, add_image),
  ),
];
