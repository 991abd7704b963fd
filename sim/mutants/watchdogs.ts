/**
 * Mutants (deliberate bugs that a simulator must detect) in how hosts pet their hardware watchdogs, and in
 * how leaders wait for them (docs/internals/fencing.md, "Watchdog").
 */
import type { Mutant } from './mutant.ts';

const file = 'src/keeper/watchdog.ts';

export const watchdog_mutants: readonly Mutant[] = [
  {
    name: 'watchdog-petted-past-the-lease',
    danger: 'A guest that no signal ends runs on while it is started elsewhere.',
    simulator: 'scenarios',
    scenario: 'watchdog-ends-an-undying-guest',
    edits: [{ file, find: "? 'pet' : 'starve'", replace: "? 'pet' : 'pet'" }],
  },
  {
    name: 'watchdog-starved-over-frozen-guests',
    danger: 'Every host that has a guest is reset when the switch reboots.',
    simulator: 'scenarios',
    scenario: 'watchdog-resets-nobody',
    edits: [{ file, find: ' || guarded.unproven === 0', replace: '' }],
  },
  {
    name: 'watchdog-runs-with-nothing-to-guard',
    danger: 'A host that stands still for a moment is reset although nothing of it could run twice.',
    simulator: 'scenarios',
    scenario: 'watchdog-resets-nobody',
    edits: [{ file, find: "if (guarded.present === 0) return 'idle';", replace: '' }],
  },
  {
    name: 'slow-watchdog-not-waited-for',
    danger: 'Guests are started elsewhere before a watchdog that takes longer than W has reset their host.',
    simulator: 'scenarios',
    scenario: 'watchdog-ends-a-stalled-host',
    edits: [
      {
        file: 'src/node/cluster/ha/evidence.ts',
        find: 'loggedLease(ha, node)',
        replace: 'loggedLease(ha, undefined)',
      },
    ],
  },
];
