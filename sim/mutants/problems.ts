/**
 * Mutants (deliberate bugs) of the catalogue of problems. Oracle O39 must detect those that hide a problem,
 * and O40 those that keep one.
 */
import type { Mutant } from './mutant.ts';

const outage = 'long-outage-is-reported';
const faults = 'long-faults-are-reported';

const mutant = (
  name: string,
  danger: string,
  scenario: string,
  [file, find, replace]: readonly [file: string, find: string, replace: string],
): Mutant => ({
  name,
  danger,
  simulator: 'scenarios',
  scenario,
  edits: [{ file: `src/node/services/problems/kinds/${file}.ts`, find, replace }],
});

export const problem_mutants: readonly Mutant[] = [
  mutant('unknown-guest-unreported', 'A local guest on a dead host has no problem.', outage, [
    'instances/down',
    "state === 'running') return [];",
    "state !== 'down') return [];",
  ]),
  mutant('thin-quorum-unreported', 'Nothing says that one more failure would cost the quorum.', outage, [
    'cluster/redundancy',
    'if (!loses_quorum && first === undefined) return [];',
    'if (first === undefined) return [];',
  ]),
  mutant('absent-secondary-unreported', 'A replica counts as protection while its agent is away.', faults, [
    'replicas/secondary',
    '(node) => isReachable(facts, node)',
    '() => true',
  ]),
  mutant('disarmed-ha-unreported', 'Nothing says that no guest would fail over.', faults, [
    'cluster/failover',
    "?.disarmed) return ['HA is disarmed', 'skein ha arm'];",
    '?.disarmed) return null;',
  ]),
  mutant('returned-node-stays-listed', 'A node that was lost once is a problem for ever.', outage, [
    'nodes/absence',
    "else if (node.health === 'returning')",
    "else if (node.health === 'returning' || node.boot > 1)",
  ]),
  mutant('failover-stays-listed', 'The report of a failover does not end after ten minutes.', outage, [
    'instances/restarts',
    '< recent_s *',
    '< 6 * recent_s *',
  ]),
];
