/** Mutants (deliberate bugs that a simulator must detect) in automatic ballooning (docs/guide/memory.md). */
import type { Mutant } from './mutant.ts';

const file = 'src/node/local/memory/decide.ts';
const found_by = { simulator: 'scenarios', scenario: 'ballooning-makes-room' } as const;

export const balloon_mutants: readonly Mutant[] = [
  {
    name: 'balloon-below-minmem',
    danger: 'A guest that looks idle is shrunk below the memory that its owner was promised.',
    ...found_by,
    edits: [
      {
        file: 'src/node/local/memory/survey.ts',
        find: 'leastMemory(state, instance, node_uuid)',
        replace: 'leastMemory(state, instance, node_uuid) / 2',
      },
    ],
  },
  {
    name: 'balloon-start-on-a-promise',
    danger: 'A guest starts on memory that the others were asked for, but have not given up yet.',
    ...found_by,
    edits: [
      {
        file,
        find: 'if (spare_mib >= most_mib) return',
        replace: 'if (expectedSpare(host) >= most_mib) return',
      },
    ],
  },
  {
    name: 'balloon-without-hysteresis',
    danger: 'Guests shrink and grow for ever as the free memory of their host varies.',
    ...found_by,
    edits: [
      { file, find: 'Math.max(4 * step_mib, Math.ceil(capacity_mib / 100))', replace: '0 * capacity_mib' },
    ],
  },
  {
    name: 'balloon-trusted-without-proof',
    danger: 'Memory is promised to others that a guest without a working balloon will never give up.',
    ...found_by,
    edits: [
      {
        file: 'src/node/local/memory/track.ts',
        find: "now_ms - now.progress.at_ms > stall_ms) return 'stuck';",
        replace: "now_ms - now.progress.at_ms > stall_ms) return 'working';",
      },
    ],
  },
];
