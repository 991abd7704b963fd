/**
 * Mutants (deliberate bugs that a simulator must detect) in the automatic repair of guests on hosts that are
 * only partly broken (docs/reference/repair.md).
 */
import type { Mutant } from './mutant.ts';

function partial(name: string, danger: string, file: string, find: string, replace: string): Mutant {
  return { name, danger, simulator: 'partial', edits: [{ file, find, replace }] };
}

/** A mutant that even the shortest random runs must detect. */
const short = (...args: Parameters<typeof partial>): Mutant => ({ ...partial(...args), simulator: 'short' });

export const partial_failure_mutants: readonly Mutant[] = [
  short(
    'stalled-guest-waits-for-job',
    'A guest that is paused or cut off stays so for as long as a job has its lock.',
    'src/ops/engine/urgent-repairs.ts',
    ' || job.ops[0]!.priority === urgent_priority',
    '',
  ),
  short(
    'waiting-repair-is-repeated',
    'A repair migration that waits for a lock is submitted again and again.',
    'src/node/cluster/ha/job-watch.ts',
    'skein_if_ended === true || isRepair(job)',
    "skein_if_ended === true || (isRepair(job) && job.ops[0]!.input.OP_ID !== 'OP_INSTANCE_MIGRATE')",
  ),
  {
    name: 'prediction-ignores-start-checks',
    danger: 'A restart is promised on a host that lacks the bridge of the guest.',
    simulator: 'scenarios',
    scenario: 'prediction-beside-missing-bridge',
    edits: [
      {
        file: 'src/ops/planning/obstacles.ts',
        find: 'prevents_start: !is_for_traffic',
        replace: 'prevents_start: false',
      },
    ],
  },
  short(
    'local-guest-is-listed-as-protected',
    'The field protected promises the restart of a guest with local disks.',
    'src/node/services/query/fields/protection-fields.ts',
    "undefined : cause === 'protected'",
    "undefined : cause === 'protected' || cause === 'local-disks'",
  ),
  partial(
    'failed-start-stays',
    'A guest stays down on a host that cannot start it.',
    'src/node/cluster/ha/repair/attempts.ts',
    'const failed_starts = 2;',
    'const failed_starts = 200;',
  ),
  {
    name: 'failed-start-prevents-resync',
    danger: 'A secondary replica stays out of sync while the starts fail, so the guest cannot start there.',
    simulator: 'scenarios',
    scenario: 'start-fails-secondary-behind',
    edits: [
      {
        file: 'src/node/local/mirror/failed-start.ts',
        find: 'world.failed_starts?.set(uuid, owner.epoch);',
        replace: '',
      },
    ],
  },
  {
    name: 'failed-start-drops-secondary',
    danger:
      'A start that has written nothing leaves the secondary replica out of sync, so the guest cannot start there.',
    simulator: 'scenarios',
    scenario: 'start-fails-mirrored-goes-back',
    edits: [
      {
        file: 'src/node/local/guests/instance.ts',
        find: 'if (isUntouched && signal',
        replace: 'if (false && signal',
      },
    ],
  },
  {
    name: 'failed-start-credits-secondary',
    danger: 'A secondary replica counts as in sync although the guest has written without it.',
    simulator: 'scenarios',
    scenario: 'start-fails-mirrored',
    edits: [
      { file: 'src/node/local/guests/instance.ts', find: 'boot.may_write = true;', replace: '' },
      {
        file: 'src/node/local/mirror/failed-start.ts',
        find: 'if (await hasGuest(world, uuid)) return;',
        replace: '',
      },
    ],
  },
  partial(
    'cut-off-guest-moves-anywhere',
    'A guest that is cut off moves to a host that has lost the same network.',
    'src/ops/opcodes/move/repair-cause.ts',
    'return noRefugeFinder(state, (other) => ports.live(other))(instance);',
    'return [];',
  ),
  partial(
    'cut-off-guest-ignores-policy',
    'A guest is migrated although its repair is suspended.',
    'src/node/cluster/ha/planner/hindrances.ts',
    "policyAllows(permitsMigration, 'a migration'),",
    '',
  ),
];
