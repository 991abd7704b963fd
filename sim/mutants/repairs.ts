/**
 * Mutants (deliberate bugs that a simulator must detect) in the preventive repairs: those for degraded hosts
 * and for hosts that are shut down as planned.
 */
import type { Mutant } from './mutant.ts';

export const repair_mutants: readonly Mutant[] = [
  {
    name: 'ailing-node-takes-new-instances',
    danger: 'An instance is made on a host that has said that it is about to fail.',
    simulator: 'scenarios',
    scenario: 'ailing-host-is-left',
    edits: [
      {
        file: 'src/ops/planning/placement-view.ts',
        find: "if (ailing.has(node.uuid)) return { code: 'ailing'",
        replace: "if (ailing.has('')) return { code: 'ailing'",
      },
    ],
  },
  {
    name: 'clock-known-to-be-slow-not-waited-for',
    danger:
      'A guest runs twice: its host has a clock so slow that silence proves something later than for others.',
    simulator: 'scenarios',
    scenario: 'clock-off-host-is-left',
    edits: [
      {
        file: 'src/node/cluster/ha/evidence.ts',
        find: '/ rateOf(node)',
        replace: '/ 1',
      },
    ],
  },
  {
    name: 'leader-with-a-fast-clock-waits-no-longer',
    danger: 'A guest runs twice: T passes too soon by the clock of the host that leads.',
    simulator: 'scenarios',
    scenario: 'clock-of-the-leader-too-fast',
    edits: [
      {
        file: 'src/node/cluster/ha/evidence.ts',
        find: '(own === undefined ? 1 : rateOf(own))',
        replace: '1',
      },
    ],
  },
  {
    name: 'paused-host-taken-for-one-with-a-slow-clock',
    danger: 'Guests leave a host, and nothing comes there, because it was paused as a whole for a moment.',
    simulator: 'scenarios',
    scenario: 'clock-off-host-is-left',
    edits: [
      {
        file: 'src/node/cluster/ha/clock-rates.ts',
        find: '[node, median(gains)]',
        replace: '[node, gains.reduce((sum, gain) => sum + gain, 0) / gains.length]',
      },
    ],
  },
  {
    name: 'suspended-repair-acts',
    danger: 'Guests are moved although a person has said that they are to be left alone.',
    simulator: 'scenarios',
    scenario: 'ailing-host-is-left',
    edits: [
      {
        file: 'src/config/ha/protected.ts',
        find: "if (tag === suspend_tag) return 'off';",
        replace: 'if (tag === suspend_tag) continue;',
      },
    ],
  },
  {
    name: 'repair-in-a-storm',
    danger: 'Guests are carried around while nobody knows what is wrong with half of the hosts.',
    simulator: 'scenarios',
    scenario: 'ailing-in-a-storm',
    edits: [
      {
        file: 'src/node/cluster/ha/planner/hindrances.ts',
        find: 'hasOtherReplica,\n    watcherRuns,\n    noMassFailure,',
        replace: 'hasOtherReplica,\n    watcherRuns,',
      },
    ],
  },
  {
    name: 'ailing-believed-at-once',
    danger:
      'A bad health check that comes over all hosts, one after the other, has guests moved by the first.',
    simulator: 'scenarios',
    scenario: 'ailing-everywhere',
    edits: [
      {
        file: 'src/node/cluster/ha/planner/symptoms/degraded-host.ts',
        find: 'calms_until_evacuation = 2',
        replace: 'calms_until_evacuation = 0',
      },
    ],
  },
  {
    name: 'ailing-everywhere-believed',
    danger: 'With a bad health check on all hosts no host accepts a new instance any more.',
    simulator: 'scenarios',
    scenario: 'ailing-everywhere-takes-instances',
    edits: [
      {
        file: 'src/config/ha/degraded.ts',
        find: 'if (reported.length > Math.max(1, most_believed * counted)) return new Set();',
        replace: 'if (reported.length > nodes.length + counted) return new Set();',
      },
    ],
  },
  {
    name: 'stopped-for-its-host-started-again',
    danger: 'Guests that were shut down because their host goes down are started again on it.',
    simulator: 'scenarios',
    scenario: 'host-shut-down-in-order',
    edits: [
      {
        file: 'src/config/ha/planned-shutdown.ts',
        find: 'return node.returns !== undefined && (home !== undefined || node.shutdown !== undefined);',
        replace: "return node.returns !== undefined && home === '';",
      },
    ],
  },
];
