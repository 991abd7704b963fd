/**
 * Mutants (deliberate bugs that a simulator must detect) that act on outdated information: from an earlier
 * boot of a host, a finished job step, an old lease, or the time before a disaster recovery.
 */
import type { Mutant } from './mutant.ts';

export const latecomer_mutants: readonly Mutant[] = [
  {
    name: 'lone-voter-starts-at-once',
    danger: 'The rebooted voter of two hosts starts guests that its recovered peer runs.',
    simulator: 'scenarios',
    scenario: 'two-hosts-voter-lost',
    edits: [
      {
        file: 'src/node/cluster/ha/ha-loop.ts',
        find: 'cluster && deps.votesAlone() ?',
        replace: 'false ?',
      },
    ],
  },
  {
    name: 'renewal-of-an-old-boot-counts',
    danger: 'A renewal that was held up makes the leader go by a boot that is over.',
    simulator: 'scenarios',
    scenario: 'late-renewal',
    edits: [
      {
        file: 'src/node/cluster/lease/grant-queue.ts',
        find: 'if (boot < highest)',
        replace: 'if (false)',
      },
    ],
  },
  {
    name: 'shorter-leases-count-at-once',
    danger: 'A new leader waits the short T for a host that still holds a long lease.',
    simulator: 'scenarios',
    scenario: 'shorter-leases-then-leader-lost',
    edits: [
      {
        file: 'src/ops/opcodes/cluster/cluster-set-params.ts',
        find: '{ margin_ms: meanwhile.margin_ms }',
        replace: '{}',
      },
    ],
  },
  {
    name: 'horizon-across-a-recovery',
    danger: 'Silence is evidence against a host that the old majority may still give leases.',
    simulator: 'scenarios',
    scenario: 'recovered-without-a-word',
    edits: [
      {
        file: 'src/node/cluster/ha/evidence.ts',
        find: 'if (word !== undefined) {',
        replace: 'if (word === true) {',
      },
      {
        file: 'src/config/cluster/apply-recover.ts',
        find: "if (evidence.kind === 'power' || evidence.kind === 'word') return;",
        replace: 'return;',
      },
    ],
  },
  {
    name: 'call-served-after-its-step',
    danger: 'A call that was held up stops a guest after its job has ended.',
    simulator: 'scenarios',
    scenario: 'late-call',
    edits: [
      {
        file: 'src/node/local/steps/step-server.ts',
        find: '    if (!recorded) return `job',
        replace:
          "    if (!call.key.undo && recorded?.status !== 'open') return null;\n    if (!recorded) return `job",
      },
    ],
  },
  {
    name: 'late-renewal-fails-a-start',
    danger: 'A guest stays down because one renewal of its host was late while it was being started.',
    simulator: 'scenarios',
    scenario: 'start-during-late-renewal',
    edits: [
      {
        file: 'src/node/cluster/lease/lease-loop.ts',
        find: "lease.stage(now_ms) !== 'kill' &&",
        replace: "lease.stage(now_ms) === 'ok' &&",
      },
    ],
  },
  {
    name: 'stopped-agent-resumes-late',
    danger:
      'An agent that was stopped resumes a guest that runs elsewhere by now, and its keeper took it for paused.',
    simulator: 'scenarios',
    scenario: 'late-resume',
    edits: [
      {
        file: 'src/node/cluster/lease/guest-fencer.ts',
        find: 'deps.setPaused(guest.name, false)',
        replace: 'deps.setPaused(guest.name, true)',
      },
      {
        file: 'src/node/cluster/lease/guest-fencer.ts',
        find: 'deps.mayStart() !== null || !ours(guest) || isMigrating(guest)',
        replace: '!ours(guest) || isMigrating(guest)',
      },
      {
        file: 'src/keeper/fence-action.ts',
        find: 'freeze.push(p.name);',
        replace: 'continue;',
      },
    ],
  },
  {
    name: 'doubted-copy-taken-unasked',
    danger: 'After a recovery a guest goes on from a copy that may lack writes, and nobody said so.',
    simulator: 'scenarios',
    scenario: 'two-hosts-voter-lost',
    edits: [
      {
        file: 'src/ops/opcodes/move/instance-failover.ts',
        find: 'given.ignore_consistency ?',
        replace: 'true ?',
      },
    ],
  },
];
