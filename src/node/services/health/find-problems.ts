/**
 * Finds all problems of a cluster. This is the only definition of them: alerts, the health route and
 * `skein alert list` all use it. Pure.
 */

import { redactSecrets } from '../../../text/redact.ts';
import { acmeProblems } from './acme-problems.ts';
import { backupProblems } from './backup-problems.ts';
import { clockProblems } from './clock-problems.ts';
import { clusterProblems } from './cluster-problems.ts';
import { comparisonProblems } from './comparison-problems.ts';
import { copyProblems } from './copy-problems.ts';
import type { Facts, Finding } from './facts.ts';
import { formerDiskProblems } from './former-disk-problems.ts';
import { generationProblems } from './generation-problems.ts';
import type { Problem } from './health-types.ts';
import { instanceProblems } from './instance-problems.ts';
import { missingGroupProblems } from './missing-group-problems.ts';
import { moveProblems } from './move-problems.ts';
import { nodeProblems } from './node-problems.ts';
import { probeProblems } from './probe-problems.ts';
import { protectionProblems } from './protection-problems.ts';
import { withSharedStorage } from './shared-storage-problems.ts';
import { siteProblems } from './site-problems.ts';
import { storageProblems } from './storage-problems.ts';

const finders = [
  clusterProblems,
  nodeProblems,
  copyProblems,
  clockProblems,
  probeProblems,
  instanceProblems,
  moveProblems,
  protectionProblems,
  storageProblems,
  comparisonProblems,
  formerDiskProblems,
  generationProblems,
  backupProblems,
  siteProblems,
  missingGroupProblems,
  acmeProblems,
];

const rank = ({ severity }: Finding): number => (severity === 'critical' ? 0 : 1);
const scope = ({ subject }: Finding): number => ['cluster', 'node', 'instance'].indexOf(subject.type);

/**
 * The worst come first. Among equals, causes (the cluster, then nodes) come before their effects, and then
 * the oldest.
 */
export function findProblems(facts: Facts): readonly Finding[] {
  const began = ({ since }: Finding): number => since ?? facts.wall_s;
  const findings = finders.flatMap((find) => find(facts));
  return withSharedStorage(facts, findings).toSorted(
    (a, b) => rank(a) - rank(b) || scope(a) - scope(b) || began(a) - began(b),
  );
}

/** @param with_detail whether the reader may learn about every node and instance */
export function toProblem(finding: Finding, with_detail: boolean): Problem {
  const { detail, restricted, alert_after_s: _, causes: _causes, ...problem } = finding;
  // Without the detail, leave out the machine-readable `reason` too, because it would reveal as much.
  const { reason: _reason, ...brief } = problem;
  if (!with_detail) return { ...brief, ...restricted };
  return detail !== '' ? { ...problem, text: `${problem.text} ${redactSecrets(detail)}` } : problem;
}
