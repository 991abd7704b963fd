/**
 * Mutants (deliberate bugs that a simulator must detect) in the automatic repair of guests on hosts that are
 * only partly broken (docs/reference/repair.md).
 */
import type { Mutant } from './mutant.ts';

function partial(name: string, danger: string, file: string, find: string, replace: string): Mutant {
  return { name, danger, simulator: 'partial', edits: [{ file, find, replace }] };
}

export const partial_failure_mutants: readonly Mutant[] = [
  partial(
    'failed-start-stays',
    'A guest stays down on a host that cannot start it.',
    'src/node/cluster/ha/repair/attempts.ts',
    'const failed_starts = 2;',
    'const failed_starts = 200;',
  ),
  partial(
    'failed-start-drops-secondary',
    'A start that has written nothing leaves the secondary replica out of sync, so the guest cannot start there.',
    'src/node/local/guests/instance.ts',
    'if (isUntouched && signal',
    'if (false && signal',
  ),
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
