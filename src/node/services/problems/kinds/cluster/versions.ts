/** An upgrade that is not finished: differing versions, an old keeper, or a feature level that could rise. */
import { first_level } from '../../../../../config/levels.ts';
import { awaitsReports, clusterSubject, type Facts, nodeSubject, reportOf, reports } from '../../facts.ts';
import { inspected, lacksInspection } from '../../inspections.ts';
import { defineProblems, type Found, inspection_delay_s, usual_delay_s } from '../../problem.ts';

/** Only this release does not report its version. */
const first_version = '0.1.0';

function differing(facts: Facts): readonly Found<'versions-differ'>[] {
  const nodes = reports(facts).map(
    ({ node, report }) => [node.name, report.version ?? first_version] as const,
  );
  const versions = [...new Set(nodes.map(([, version]) => version))].sort();
  if (versions.length < 2) return [];
  return [
    {
      kind: 'versions-differ',
      subject: clusterSubject(facts),
      text: `The nodes run different versions: ${versions.join(', ')}.`,
      verify: nodes.map(([name, version]) => ({
        object: ['node', name],
        what: `runs version ${version}; the cluster has ${versions.join(', ')}`,
      })),
      next: 'Upgrade the remaining hosts.',
      command: 'skein node list -o name,version',
    },
  ];
}

/** Suggests an upgrade, but only if all nodes support a higher feature level than the cluster uses. */
function lowLevel(facts: Facts): readonly Found<'feature-level-low'>[] {
  const { feature_level } = facts.cluster;
  const newest = facts.state.list('nodes').map((node) => {
    const report = reportOf(facts, node);
    return report === undefined ? 0 : (report.levels ?? first_level).newest;
  });
  const known = Math.min(...newest);
  if (known <= feature_level) return [];
  const what = `is at feature level ${feature_level}, but all nodes support level ${known}`;
  return [
    {
      kind: 'feature-level-low',
      subject: clusterSubject(facts),
      text: `The cluster ${what}.`,
      verify: [{ what: `${what}; run skein cluster upgrade`, has_remedy: true }],
      next: 'Raise the level when you no longer want to return to the previous release.',
      command: 'skein cluster upgrade',
    },
  ];
}

const oldKeepers = (facts: Facts): readonly Found<'keeper-outdated'>[] =>
  inspected(facts, 'setup')
    .filter(({ found }) => found.outdated_keeper)
    .map(({ node }) => {
      const what = 'runs the keeper of an earlier release, which lacks newer protections for guests';
      return {
        kind: 'keeper-outdated',
        subject: nodeSubject(node),
        text: `Node ${node.name} ${what}.`,
        verify: [{ what }],
        next: `Run "skein node drain ${node.name}", "systemctl restart skeind" on that host, and "skein node undrain ${node.name}".`,
      };
    });

export const entry = defineProblems({
  kinds: {
    'versions-differ': {
      meaning: 'The nodes run different versions of Skein.',
      remedy: 'Upgrade the remaining hosts.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'ENODEVERSION',
    },
    'feature-level-low': {
      meaning: 'All nodes support a higher feature level than the cluster uses.',
      remedy: 'Run `skein cluster upgrade`.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'ECLUSTERCFG',
    },
    'keeper-outdated': {
      meaning: "A node's keeper was started before an upgrade, and lacks newer protections.",
      remedy: 'Drain the node, and restart `skeind`.',
      severity: 'warning',
      alert_after_s: inspection_delay_s,
      code: 'ENODEVERSION',
    },
  },
  find: (facts) => [...differing(facts), ...lowLevel(facts), ...oldKeepers(facts)],
  isUndecided: (facts, subject, kind) =>
    kind === 'keeper-outdated' ? lacksInspection('setup')(facts, subject) : awaitsReports(facts),
});
