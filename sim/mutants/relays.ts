/**
 * Mutants (deliberate bugs that a simulator must detect) in the relaying of Raft entries to learners
 * (docs/internals/consensus.md).
 */
import { consensus, type Mutant } from './mutant.ts';

export const relay_mutants: readonly Mutant[] = [
  {
    name: 'relay-forwards-what-is-not-committed',
    danger: 'A learner acknowledges entries that are replaced later, and its relay never hears of that.',
    simulator: 'raft',
    edits: [
      consensus(
        'core/relay',
        "if (progress.next > s.commit + 1) return false;\n  return progress.state === 'probe' || progress.next <= batchEnd(s);",
        "if (progress.next > s.log.lastIndex + 1) return false;\n  return progress.state === 'probe' || progress.next <= s.log.lastIndex;",
      ),
      consensus('core/relay', 'if (prev_index > s.commit) return;', ''),
      consensus(
        'core/relay',
        's.log.slice(progress.next, s.commit,',
        's.log.slice(progress.next, s.log.lastIndex,',
      ),
    ],
  },
  {
    name: 'tells-without-a-leader-what-is-not-committed',
    danger:
      'A member that hears no leader applies what another one has in its log, and a leader replaces it there.',
    simulator: 'raft',
    edits: [
      consensus('core/seek', '|| m.commit >= s.commit)', '|| m.commit >= s.log.lastIndex)'),
      consensus(
        'core/seek',
        's.log.slice(m.commit + 1, s.commit,',
        's.log.slice(m.commit + 1, s.log.lastIndex,',
      ),
      consensus(
        'core/seek',
        '    commit: s.commit,\n    relayed: true,',
        '    commit: s.log.lastIndex,\n    relayed: true,',
      ),
    ],
  },
  {
    name: 'batch-never-closed',
    danger: 'The learners of the relay tree never get the last entries, so their hosts act on an old state.',
    simulator: 'raft',
    edits: [consensus('core/batching', '  s.batch_end = s.commit;\n', '')],
  },
  {
    name: 'reported-match-counted',
    danger: 'An entry is committed by the word of a relay: nobody but its holder knows what is on its disk.',
    simulator: 'scenes',
    edits: [
      consensus('core/relay-plan', '  own.reported = known.match;\n', '  own.acknowledged(known.match);\n'),
    ],
  },
];
