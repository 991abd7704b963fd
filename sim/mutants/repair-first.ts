/**
 * Mutants (deliberate bugs that a simulator must detect) in the rule that no job delays an automatic repair,
 * and in the predictions of `ha what-if` (docs/reference/repair.md).
 */
import type { Mutant } from './mutant.ts';

function drilled(name: string, danger: string, file: string, find: string, replace: string): Mutant {
  return { name, danger, simulator: 'drills', edits: [{ file, find, replace }] };
}

export const repair_first_mutants: readonly Mutant[] = [
  drilled(
    'repair-interrupts-nothing',
    'A guest stays down for as long as a job that has its lock hangs.',
    'src/ops/engine/interruptions.ts',
    'const patience_ms = 2_000;',
    'const patience_ms = 2_000_000;',
  ),
  drilled(
    'backup-cannot-be-interrupted',
    'A crashed guest waits for a backup target that hangs.',
    'src/ops/verbs/backup-verbs.ts',
    'CreatedBackup>({\n    lease: true,\n    writes: true,\n    abortable: true,',
    'CreatedBackup>({\n    lease: true,\n    writes: true,',
  ),
  {
    name: 'repair-waits-its-turn',
    danger: 'A guest stays down until the jobs that were queued before its repair have ended.',
    simulator: 'drills',
    edits: [
      { file: 'src/ops/engine/waiting-jobs.ts', find: 'return repair_priority;', replace: 'return 0;' },
      { file: 'src/ops/engine/scheduler.ts', find: 'most_repairs - running.urgentRepairs()', replace: '0' },
    ],
  },
  drilled(
    'what-if-forgets-mirrors',
    'The prediction says that a mirrored guest stays down, but it fails over.',
    'src/node/cluster/ha/no-failover.ts',
    'subjectOf(world, instance)',
    "subjectOf(world, { ...instance, guarded: instance.guarded && instance.disk_template !== 'mirror' })",
  ),
];
