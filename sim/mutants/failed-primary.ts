/**
 * Mutants (deliberate bugs that a simulator must detect) in how a running guest switches to its secondary
 * disk replicas when its local ones fail (docs/internals/mirror.md, "The switch to the secondary").
 */
import type { Edit, Mutant } from './mutant.ts';

const folder = 'src/node/local/mirror/failed-primary';
const repair = 'src/node/cluster/ha/planner/symptoms/failed-primary.ts';

/** The host's own note of a switch would otherwise hide other bugs in a recovery. */
const forget_switch: Edit = {
  file: `${folder}/lost-switch.ts`,
  find: 'if (!is_recovered || !is_pair) {',
  replace: 'if (true) {',
};

function mutant(
  name: string,
  danger: string,
  scenario: string,
  [file, find, replace]: readonly [string, string, string],
  ...more: readonly Edit[]
): Mutant {
  return { name, danger, simulator: 'scenarios', scenario, edits: [{ file, find, replace }, ...more] };
}

export const failed_primary_mutants: readonly Mutant[] = [
  mutant(
    'switch-to-dead-secondary',
    'A replica with one bad sector is given up for one on a dead host.',
    'mirror-switched-secondary-dead',
    [`${folder}/switch.ts`, "act(deps, failed, mirrored, 'ask')", 'mirrored'],
  ),
  mutant(
    'switch-without-commit',
    'The failed replica stays in sync while the guest writes only the other one.',
    'mirror-switched',
    [`${folder}/handler.ts`, 'await proposeSwitch(deps, failed, node);', ''],
  ),
  mutant(
    'switch-before-sync',
    'Acknowledged writes exist only in the cache of the secondary.',
    'mirror-switched',
    [`${folder}/decide.ts`, ' && gate.unsynced !== true', ''],
  ),
  mutant(
    'switch-resumes-on-primary',
    'The guest continues on a replica that the Raft log has given up.',
    'mirror-switched',
    [`${folder}/switch.ts`, 'await mirroring.switchTo(guest.name, node);', ''],
  ),
  mutant(
    'switch-waits-forever',
    'A guest stays paused for as long as its secondary does not sync.',
    'mirror-switched-never-unsynced',
    [`${folder}/handler.ts`, 'waited_ms > switch_patience_ms', 'false'],
  ),
  mutant(
    'switch-fallback-stays-paused',
    'One bad sector keeps a guest paused.',
    'mirror-switched-never-behind',
    [`${folder}/fallback.ts`, 'await driver.stop(guest.name, 0);', ''],
  ),
  mutant(
    'switch-fallback-pauses-again',
    'One bad sector restarts a guest again and again.',
    'mirror-switched-never-behind',
    ['src/config/disks/switched.ts', 'node === instance.owner.node', 'false'],
  ),
  mutant(
    'switch-undone-by-offline',
    'Marking the secondary offline revives the old primary replica.',
    'mirror-switched-secondary-offline',
    ['src/config/ha/good-replica.ts', 'isSwitched(mirror, owner.node)', 'false'],
  ),
  mutant(
    'switch-undone-by-recovery',
    'A recovery revives the old primary replica.',
    'mirror-switched-recovered',
    [
      'src/config/disks/apply-mirror.ts',
      'isSwitched(mirror, owner.node) ? mirror.in_sync : [owner.node]',
      '[owner.node]',
    ],
    forget_switch,
  ),
  mutant(
    'switch-not-recorded-again',
    'The Raft log of a recovered cluster keeps trusting the old primary replica.',
    'mirror-switched-stale-log',
    [`${folder}/handler.ts`, 'proposeSwitch(deps, failed, switched_to)', 'Promise.resolve()'],
    forget_switch,
  ),
  mutant(
    'switch-releases-gate',
    'The gate answers a switched guest with errors.',
    'mirror-switched-stale-log',
    [`${folder}/handler.ts`, '    return true;', '    return false;'],
  ),
  mutant('switch-then-restart', 'Repair restarts a guest that could migrate.', 'mirror-switched', [
    repair,
    '[migrate(), restart]',
    '[restart]',
  ]),
  mutant(
    'switch-never-restarts',
    'A guest that cannot migrate keeps only one replica.',
    'mirror-switched-cannot-migrate',
    [repair, '[migrate(), restart]', '[migrate()]'],
  ),
  {
    name: 'switch-forgotten-by-recovery',
    danger: 'After a recovery from an earlier log, a failed primary replica counts as current.',
    simulator: 'scenarios',
    scenario: 'mirror-switched-stale-log-guest-ended',
    edits: [forget_switch],
  },
];
