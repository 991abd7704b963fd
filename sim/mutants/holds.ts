/**
 * Mutants (deliberate bugs that a simulator must detect) in what happens to guests while their host's agent
 * is missing. The keeper, the agent's supervisor process, should then hold (freeze) them before the lease
 * expires, instead of killing them (docs/internals/fencing.md, "A missing agent").
 */
import type { Mutant } from './mutant.ts';

const hold = 'src/keeper/hold-action.ts';
const fence = 'src/keeper/fence-action.ts';
const fencer = 'src/node/cluster/lease/guest-fencer.ts';
const restarts = 'src/runtime/restart-policy.ts';

const inScenario = (scenario: string) => ({ simulator: 'scenarios', scenario }) as const;

export const hold_mutants: readonly Mutant[] = [
  {
    name: 'keeper-holds-no-guest',
    danger: 'A crash, a hang or an upgrade of the agent kills the guests of its host.',
    simulator: 'cluster',
    edits: [{ file: hold, find: 'hold: running.map(({ name }) => name)', replace: 'hold: []' }],
  },
  {
    name: 'keeper-holds-too-late',
    danger: 'The fence kills the guests before they are paused.',
    ...inScenario('agent-away-guests-held'),
    edits: [
      {
        file: hold,
        find: 'deadline_ms - lease.guard_slack_ms',
        replace: 'deadline_ms + lease.guard_slack_ms',
      },
    ],
  },
  {
    name: 'keeper-holds-at-once',
    danger: 'Guests are paused although their lease is renewed in time.',
    ...inScenario('reload-is-quick'),
    edits: [{ file: hold, find: 'now_ms < hold_at_ms', replace: 'false' }],
  },
  {
    name: 'long-grace-period-holds-between-renewals',
    danger: 'With a grace period as long as the lease, guests are paused all the time.',
    simulator: 'scenes',
    edits: [{ file: hold, find: 'earliest_share = 0.75', replace: 'earliest_share = 0' }],
  },
  {
    name: 'held-guest-needs-no-proof',
    danger: 'A guest that could not be frozen keeps running while another host starts it.',
    ...inScenario('agent-frozen-past-failover'),
    edits: [
      {
        file: fence,
        find: 'if (!p.paused_proven || p.has_devices) kill',
        replace: 'if (p.held) continue;\nif (!p.paused_proven || p.has_devices) kill',
      },
    ],
  },
  {
    name: 'waiting-drbd-guest-is-not-held',
    danger: 'A guest that waits for a write to DRBD is killed when its agent is away.',
    ...inScenario('agent-away-while-drbd-waits'),
    edits: [
      {
        file: 'src/drivers/hypervisor/kvm/disks/needs-drain.ts',
        find: ' || replicated === true',
        replace: '',
      },
    ],
  },
  {
    name: 'withdrawn-proof-kills',
    danger: 'An agent that stalls while it resumes a guest gets that guest killed, although it is frozen.',
    simulator: 'scenes',
    edits: [{ file: fence, find: '!proven && may_hold &&', replace: 'false &&' }],
  },
  {
    name: 'withdrawn-proof-is-ignored',
    danger:
      'A lease alone thaws a guest with a waiting resume command, which may have failed over meanwhile.',
    simulator: 'scenes',
    edits: [
      { file: fence, find: 'paused_proven: true, held: true', replace: 'paused_proven: true, held: false' },
    ],
  },
  {
    name: 'late-agent-kills-held-guest',
    danger: 'An agent that was stalled kills a guest that the keeper has held meanwhile.',
    simulator: 'scenes',
    edits: [{ file: fencer, find: 'spares_held && same.held', replace: 'false' }],
  },
  {
    name: 'administrators-pause-is-undone',
    danger: 'A restart of the agent resumes a guest that an administrator has paused.',
    simulator: 'scenes',
    edits: [{ file: fencer, find: 'stays_paused || ', replace: '' }],
  },
  {
    name: 'held-migration-target-is-not-thawed',
    danger: 'A migration hangs until its timeout after the agent of its target was away.',
    simulator: 'scenes',
    edits: [{ file: fencer, find: '(isNeeded(guest) || isAwaited(guest))', replace: 'isNeeded(guest)' }],
  },
  {
    name: 'guest-held-late-is-not-thawed',
    danger: 'A guest that is held while the new agent waits for its first lease stays frozen for ever.',
    ...inScenario('reload-without-a-leader'),
    edits: [{ file: fencer, find: 'if (guest.held) paused.add(guest.name);', replace: 'void guest;' }],
  },
  {
    name: 'held-guest-is-thawed-after-its-failover',
    danger: 'After a long absence of the agent, a guest runs on two hosts.',
    ...inScenario('reload-outlasts-the-failover'),
    edits: [
      {
        file: fencer,
        find: "if (!ours(guest)) return end(one, 'it was reassigned",
        replace: "if (!ours(guest) && !guest.held) return end(one, 'it was reassigned",
      },
    ],
  },
  {
    name: 'failing-agent-prevents-the-failover',
    danger:
      'The guests of an agent that fails after each renewal are paused again and again, and never fail over.',
    ...inScenario('agent-fails-after-each-renewal'),
    edits: [{ file: restarts, find: 'before.failing_ms >= failing_limit_ms', replace: 'false' }],
  },
  {
    name: 'keeper-gives-its-agent-up',
    danger: 'After a fault of all agents has ended, the guests stay paused.',
    ...inScenario('all-agents-away-10min'),
    edits: [{ file: restarts, find: 'failover_delay_ms = 45_000', replace: 'failover_delay_ms = 4_500_000' }],
  },
];
