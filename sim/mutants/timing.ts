/**
 * Mutants (deliberate bugs that a simulator must detect) in adaptive timing: the early replacement of a
 * leader, and what its successor infers about earlier leases.
 */
import { consensus, type Mutant } from './mutant.ts';

export const timing_mutants: readonly Mutant[] = [
  {
    name: 'silence-of-the-longest',
    danger: 'A new leader counts the failover timeout from before the last leases of its predecessor.',
    simulator: 'raft',
    edits: [consensus('core/succession', 'ticks: Math.min(', 'ticks: Math.max(')],
  },
  {
    name: 'former-leader-reports-silence',
    danger: 'A former leader votes as if it had heard no leader during its own term.',
    simulator: 'raft',
    edits: [consensus('core/transitions', '    s.contact.heard(s.term, s.now);\n', '')],
  },
  {
    name: 'silence-credited-without-limit',
    danger: 'After a long time without a leader, live nodes are declared lost before they can report.',
    simulator: 'scenarios',
    scenario: 'late-reporter-after-long-outage',
    edits: [
      {
        file: 'src/node/cluster/ha/evidence.ts',
        find: 'earlier_grants_ms), suspect_at * view.ha.lease_ms);',
        replace: 'earlier_grants_ms), Number.POSITIVE_INFINITY);',
      },
    ],
  },
  {
    name: 'successor-takes-address-at-once',
    danger: 'A leader that is cut off and its successor both hold the master IP.',
    simulator: 'scenarios',
    scenario: 'leader-cut-off-replaced-early',
    edits: [
      { file: 'src/node/start/leadership.ts', find: 'now_ms < address_free_ms', replace: 'now_ms < 0' },
    ],
  },
  {
    name: 'second-successor-forgets-the-first',
    danger: 'A successor hands over at once, and its heir takes the master IP from a leader that is cut off.',
    simulator: 'scenarios',
    scenario: 'leader-cut-off-successor-killed',
    edits: [consensus('core/succession', 'return Math.max(until, this.#earlier_until);', 'return until;')],
  },
  {
    name: 'quiet-learners-get-no-heartbeat',
    danger: 'The learners of an idle cluster lose their leader, and refuse commands.',
    simulator: 'scenarios',
    scenario: 'quiet-learner-keeps-its-leader',
    edits: [consensus('core/pace', ' || s.now - learners_heartbeat_at > learnerDelayTicks(s)', '')],
  },
  {
    name: 'probe-answer-ignored',
    danger: 'A leader that is only slow is replaced.',
    simulator: 'scenarios',
    scenario: 'stalls-cause-no-election',
    edits: [consensus('replica/leader-probe', 'if (!reached) return;', 'if (reached || !reached) return;')],
  },
  {
    name: 'stalled-voter-blames-the-leader',
    danger: 'A voter that was stalled gives its leader up before it has read what arrived meanwhile.',
    simulator: 'scenarios',
    scenario: 'stalls-cause-no-election',
    edits: [
      consensus(
        'replica/replica',
        'late !== 0 && this.#probe.look(late)',
        'late !== 0 && Array.from({ length: ticks }).some(() => this.#probe.look(late))',
      ),
    ],
  },
  {
    name: 'learner-gives-up-before-its-relay-is-replaced',
    danger:
      'One slow relay makes all learners below it search for a leader, which slows the cluster further.',
    simulator: 'scenes',
    edits: [consensus('core/relay-plan', 's.adaptive && usesRelays(s) ?', 'false ?')],
  },
  {
    name: 'silent-learner-gets-a-relay-at-once',
    danger:
      'In an overloaded cluster, slow learners move from relay to relay and cause ever more handshakes.',
    simulator: 'scenes',
    edits: [consensus('core/relay-plan', ' || relays.resting.has(id)', '')],
  },
  {
    name: 'late-renewals-through-the-same-peer',
    danger: 'A node of a large cluster loses its lease although some of its peers reach the leader.',
    simulator: 'scenes',
    edits: [{ file: 'src/node/cluster/lease/lease-loop.ts', find: 'relay_turn++', replace: 'relay_turn' }],
  },
  {
    name: 'no-renewal-for-a-new-leader',
    danger: 'A node waits for its next routine renewal after an election, so its guests may be paused.',
    simulator: 'scenes',
    edits: [
      { file: 'src/node/cluster/lease/lease-loop.ts', find: 'leader !== 0 || !deps', replace: '!deps' },
    ],
  },
  {
    name: 'new-leader-refuses-early-calls',
    danger: 'Callers back off during a takeover, so the first commit after a failover is late.',
    simulator: 'scenes',
    edits: [
      {
        file: 'src/node/start/leadership.ts',
        find: 'if (!isTakingOver()) return null;',
        replace: 'if (env) return null;',
      },
    ],
  },
  {
    name: 'new-leader-holds-calls-too-long',
    danger: 'Lease renewals wait at a leader that cannot commit, instead of finding its successor.',
    simulator: 'scenes',
    edits: [
      { file: 'src/node/start/leadership.ts', find: 'takeover_ms = 500', replace: 'takeover_ms = 50_000' },
    ],
  },
  {
    name: 'starved-agent-replaced',
    danger: 'An overloaded host restarts its agent again and again, which adds to the load.',
    simulator: 'scenes',
    edits: [{ file: 'src/keeper/processor-wait.ts', find: '    return true;', replace: '    return false;' }],
  },
  {
    name: 'earlier-waits-excuse-a-hung-agent',
    danger: 'A hung agent is replaced too late to renew the lease, so its guests are stopped.',
    simulator: 'scenes',
    edits: [{ file: 'src/keeper/processor-wait.ts', find: ' - this.#when_heard_ms', replace: '' }],
  },
  {
    name: 'starved-agent-never-replaced',
    danger: 'An agent that spins on a busy host is never replaced.',
    simulator: 'scenes',
    edits: [
      {
        file: 'src/keeper/processor-wait.ts',
        find: '#when_heard_ms, most_excused_ms)',
        replace: '#when_heard_ms)',
      },
    ],
  },
];
