/**
 * Mutants (deliberate bugs that a simulator must detect) in the handling of a data directory that was
 * restored from a backup (docs/internals/consensus.md).
 */
import { consensus, type Edit, type Mutant } from './mutant.ts';

const inFile =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file: `src/node/${file}.ts`, find, replace });
const watch = inFile('cluster/membership/restore-watch');
const witnesses = inFile('cluster/membership/witnesses');

function mutant(name: string, danger: string, scenario: string, ...edits: readonly Edit[]): Mutant {
  return { name: `restore-${name}`, danger, simulator: 'scenarios', scenario, edits };
}

export const restore_mutants: readonly Mutant[] = [
  mutant(
    'short-log-unnoticed',
    'A restored host ends with a broken invariant at every start.',
    'restored-learner',
    consensus('core/follower', 'if (m.commit > s.log.lastIndex)', 'if (false)'),
  ),
  mutant(
    'old-term-unnoticed',
    'A restored host applies entries that were never committed.',
    'restored-log-of-earlier-term',
    consensus(
      'core/follower',
      'if (m.commit > 0 && m.term > s.acknowledged_term && !isRelayed(m))',
      'if (false)',
    ),
  ),
  mutant(
    'new-term-taken-for-loss',
    'A host that has only missed an election is rebuilt.',
    'restored-log-of-earlier-term',
    consensus(
      'core/follower',
      'if (m.commit > 0 && m.term > s.acknowledged_term',
      'if (m.term > s.acknowledged_term',
    ),
  ),
  mutant(
    'witness-ignored',
    'After a change of leader, a restored host votes again.',
    'restored-leader',
    witnesses('is_first && known > start_index', 'false'),
  ),
  mutant(
    'witness-forgets',
    'A voter that has restarted elects a leader together with a restored one.',
    'restored-voter-elects-nobody',
    witnesses('is_valid ? data.statements : []', '[]'),
  ),
  mutant(
    'witness-of-present',
    'What a healthy host has applied since its start is taken for lost entries.',
    'restored-secondary-meets-old-primary',
    witnesses('last === undefined || last.life === told.life', 'last === undefined'),
  ),
  mutant(
    'votes-before-asking',
    'A restored voter takes part in an election before a witness can tell it.',
    'restored-voter-elects-nobody',
    witnesses('if (!must_ask || this.#asked.has(peer) || this.#telling.signal.aborted) {', 'if (true) {'),
    witnesses('      void this.#call(peer);\n    });', '      this.#tellSoon();\n    });'),
  ),
  mutant(
    'keeps-voting',
    'A host that knows that it was restored votes until its agent restarts.',
    'restored-voter-elects-nobody',
    consensus('replica/replica', 'this.#core.markFaulty(reason)', 'reason'),
  ),
  mutant(
    'forgotten-at-restart',
    'A restored host votes again when its agent restarts.',
    'restored-voter-restarts',
    inFile('base/store/storage-fault')('deps.known_damage !== undefined &&', 'false &&'),
  ),
  mutant(
    'higher-boot-unnoticed',
    'A restored host never gets a lease again.',
    'restored-boots-behind',
    watch('if (recorded.boot > own.boot)', 'if (false)'),
  ),
  mutant(
    'equal-boot-unnoticed',
    'A restored host goes on under a boot number that it has used before.',
    'restored-same-boot-number',
    watch('if (recorded.boot === own.boot &&', 'if (false &&'),
  ),
  mutant(
    'boot-not-above-record',
    'A restored host goes through the boot numbers that it has used before.',
    'restored-boots-behind',
    watch('keeper.raiseBoot(this.#recorded()?.boot ?? 0)', 'keeper.raiseBoot(0)'),
  ),
  {
    ...mutant(
      'follows-unverified',
      'A restored host lets a former primary write to the only good replica.',
      'restored-secondary-meets-old-primary',
      inFile('local/mirror/follow')('if (!deps.isVerified())', 'if (false)'),
    ),
    survives:
      'Only a former primary whose guest still runs asks for the replica, and no simulated keeper is late enough. follow.test.ts detects it.',
  },
];
