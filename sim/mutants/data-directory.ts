/**
 * Mutants (deliberate bugs that a simulator must detect) in the handling of a data directory that fails
 * (docs/internals/consensus.md).
 */
import { consensus, type Mutant } from './mutant.ts';

export const data_directory_mutants: readonly Mutant[] = [
  {
    name: 'observer-acknowledges',
    danger: 'A member counts towards a commit with entries that it has not persisted.',
    simulator: 'scenarios',
    scenario: 'data-directory-fails-without-majority',
    edits: [consensus('replica/replica', "if (this.#is_observer && frame.type !== 'seek') return;", '')],
  },
  {
    name: 'observer-reports-applied-entries',
    danger: 'A host whose data directory works again is taken for one that was restored from a backup.',
    simulator: 'scenarios',
    scenario: 'data-directory-fails',
    edits: [
      { file: 'src/node/start/member-core.ts', find: 'data_directory.fault === null', replace: 'true' },
    ],
  },
];
