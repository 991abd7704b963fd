/**
 * Mutants (deliberate bugs that a simulator must detect) in the rules by which a mirrored disk counts as in
 * sync again without comparing its replicas block by block.
 */

import type { Mutant } from './mutant.ts';

export const skipped_comparison_mutants: readonly Mutant[] = [
  {
    name: 'mirror-even-after-any-power-off',
    danger: 'A power-off is taken as proof that the last write has reached both replicas.',
    simulator: 'scenarios',
    scenario: 'mirror-powers-off',
    edits: [
      {
        file: 'src/node/local/mirror/power-offs.ts',
        find: 'recordCleanStop(world, guest, replicas)',
        replace: "recordCleanStop(world, guest, replicas.map((job) => ({ ...job, state: 'in-sync' })))",
      },
    ],
  },
  {
    name: 'mirror-in-sync-by-growing',
    danger: 'The growth of a stopped disk marks a secondary as in sync that lacks writes.',
    simulator: 'scenarios',
    scenario: 'mirror-grows-in-place',
    edits: [{ file: 'src/ops/opcodes/disk/empty-space.ts', find: ' || in_sync.length < 2', replace: '' }],
  },
  {
    name: 'mirror-grows-as-if-stopped',
    danger: 'A disk stays in sync through a growth, although its guest still runs with the old size.',
    simulator: 'scenarios',
    scenario: 'mirror-grows-in-place',
    edits: [{ file: 'src/ops/opcodes/disk/empty-space.ts', find: 'guest?.runs !== false || ', replace: '' }],
  },
  {
    name: 'mirror-in-sync-before-guest-grows',
    danger: 'A grown disk is in sync before its guest has the new size, which it then never gets.',
    simulator: 'scenarios',
    scenario: 'mirror-grows-in-place',
    edits: [
      {
        file: 'src/node/local/mirror/decide.ts',
        find: "view.growth === 'ready' ? 'grow' : null",
        replace: "'in-sync'",
      },
    ],
  },
  {
    name: 'mirror-growth-waits-for-ever',
    danger: 'A guest does not get its new space for as long as the secondary is away.',
    simulator: 'scenarios',
    scenario: 'mirror-grows-in-place',
    edits: [{ file: 'src/node/local/mirror/growth.ts', find: "? 'overdue' :", replace: "? 'ready' :" }],
  },
];
