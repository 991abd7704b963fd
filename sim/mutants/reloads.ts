/** Wrong variants of what keepers and agents do during a reload (docs/internals/fencing.md, "Reloads"). */
import type { Mutant } from './mutant.ts';

const file = 'src/keeper/reload.ts';
const fencer = 'src/node/cluster/lease/guest-fencer.ts';

export const reload_mutants: readonly Mutant[] = [
  {
    name: 'reload-holds-no-guest',
    danger: 'An upgrade on a busy host kills its guests.',
    simulator: 'cluster',
    edits: [{ file, find: 'hold: running.map(({ name }) => name)', replace: 'hold: []' }],
  },
  {
    name: 'reload-holds-too-late',
    danger: 'The fence kills the guests before they are paused.',
    simulator: 'scenarios',
    scenario: 'reload-is-slow',
    edits: [
      { file, find: 'deadline_ms - lease.guard_slack_ms', replace: 'deadline_ms + lease.guard_slack_ms' },
    ],
  },
  {
    name: 'reload-holds-at-once',
    danger: 'Every reload pauses the guests, however quick it is.',
    simulator: 'scenarios',
    scenario: 'reload-is-quick',
    edits: [{ file, find: 'now_ms < holdAtMs(lease)', replace: 'false' }],
  },
  {
    name: 'reload-ends-with-the-old-agent',
    danger: 'The keeper kills the guests while the new agent starts.',
    simulator: 'scenarios',
    scenario: 'reload-is-slow',
    edits: [
      { file, find: "'leaving') this.#phase = 'starting'", replace: "'leaving') this.#phase = 'none'" },
    ],
  },
  {
    name: 'guest-held-late-is-not-thawed',
    danger: 'A guest that is held while the new agent waits for its first lease stays frozen for ever.',
    simulator: 'scenarios',
    scenario: 'reload-without-a-leader',
    edits: [{ file: fencer, find: 'if (guest.held) paused.add(guest.name);', replace: 'void guest;' }],
  },
  {
    name: 'held-guest-is-thawed-after-its-failover',
    danger: 'After a very slow reload a guest runs on two hosts.',
    simulator: 'scenarios',
    scenario: 'reload-outlasts-the-failover',
    edits: [
      {
        file: fencer,
        find: "if (!ours(guest)) return end(one, 'it was reassigned",
        replace: "if (!ours(guest) && !guest.held) return end(one, 'it was reassigned",
      },
    ],
  },
];
