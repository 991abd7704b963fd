/**
 * Mutants (deliberate bugs that a simulator must detect) in the fencing of Ceph clients
 * (docs/internals/fencing.md, "Ceph RBD").
 */
import type { Mutant } from './mutant.ts';

const file = 'src/drivers/storage/rbd/image-clients.ts';

export const ceph_mutants: readonly Mutant[] = [
  {
    name: 'rbd-blocklist-skipped',
    danger: 'A write of the failed host arrives late and overwrites what the new guest has written.',
    simulator: 'scenarios',
    scenario: 'rbd-host-lost',
    edits: [{ file, find: 'await blocklist(image, clients);', replace: '' }],
  },
  {
    name: 'rbd-migration-target-not-recorded',
    danger: 'A guest that arrived by migration is not blocklisted when its host fails.',
    simulator: 'scenarios',
    scenario: 'rbd-host-lost',
    edits: [
      {
        file: 'src/node/local/guests/migration.ts',
        find: 'await clientRecorder(world, opened)?.();',
        replace: ';',
      },
    ],
  },
  {
    name: 'rbd-stale-step-blocklists',
    danger:
      'A start that stalled and then continues cuts off the guest that has been started elsewhere since.',
    simulator: 'scenarios',
    scenario: 'rbd-stale-start',
    edits: [{ file, find: 'await confirm();', replace: '' }],
  },
];
