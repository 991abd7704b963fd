/** Pools that are nearly full or failing, according to the tests that the nodes repeat every few seconds. */

import type { Node } from '../../../../../config/model.ts';
import { because, fieldsOf, reasonsOf } from '../../../../../errors/error-info.ts';
import { releasedStorageInfo } from '../../../../../errors/released-messages.ts';
import type { LiveNode } from '../../../../../ops/types.ts';
import type { StorageProblem } from '../../../../local/guests/storage-watch.ts';
import { awaitsReports, clusterSubject, type Facts, lacksReport, reportOf } from '../../facts.ts';
import { fullPoolId, type Pool, poolsOf } from '../../pools.ts';
import { defineProblems, type Found, sentence, usual_delay_s } from '../../problem.ts';
import { sharedFailures } from './shared-storage.ts';

type Finding = Found<'pool-nearly-full' | 'storage-failing'>;

const warning_percent = 85;
const critical_percent = 95;

function nearlyFull(facts: Facts, pool: Pool): Finding | null {
  const { kind, node, label, total_mib, free_mib } = pool;
  const percent = Math.floor((100 * (total_mib - free_mib)) / total_mib);
  // Thin pools are skipped here. Nodes report those themselves, because a thin pool's metadata can fill up
  // too.
  if (percent < warning_percent || kind === 'thin-pool' || pool.has_thin_pool) return null;
  const free = `${(free_mib / 1024).toFixed(1)} GiB free`;
  return {
    id: fullPoolId(pool),
    kind: 'pool-nearly-full',
    severity: percent >= critical_percent ? 'critical' : 'warning',
    subject: node ? { type: 'node', name: node.name } : clusterSubject(facts),
    text: `The ${label}${node ? ` on ${node.name}` : ''} is ${percent} % full (${free}).`,
    next: 'Add space, or move or remove disks.',
    command: 'skein node list-storage',
  };
}

/** Returns the storage problems in a node's report, with their reasons. */
export function reportedStorageProblems({
  storage_problems = [],
  storage_reasons,
}: LiveNode): readonly StorageProblem[] {
  return storage_problems.map((text, at) => ({
    text,
    ...(storage_reasons?.[at] ?? releasedStorageInfo(text)),
  }));
}

/**
 * Returns the storage problems that a node reports: one finding for thin pools that are filling up, and one
 * for all other faults.
 */
function reportedProblems(facts: Facts, node: Node): readonly Finding[] {
  const report = reportOf(facts, node);
  const shared = Object.values(report?.shared_pools ?? {}).flatMap(({ problem }) => problem ?? []);
  const problems = [
    ...(report ? reportedStorageProblems(report) : []),
    ...shared.map((text) => ({ text, ...because('other') })),
  ];
  const percentIn = (problem: StorageProblem): number => fieldsOf(problem, 'pool-nearly-full')?.percent ?? 0;
  return [...Map.groupBy(problems, (problem) => percentIn(problem) > 0)].map(([is_filling, group]) => {
    const is_critical = !is_filling || group.some((problem) => percentIn(problem) >= critical_percent);
    return {
      id: is_filling ? `pool-nearly-full/${node.name}/thin-pool` : `storage-failing/${node.name}`,
      kind: is_filling ? 'pool-nearly-full' : 'storage-failing',
      reason: reasonsOf(group)[0] ?? 'other',
      severity: is_critical ? 'critical' : 'warning',
      subject: { type: 'node', name: node.name },
      text: is_filling
        ? `A thin pool on ${node.name} is nearly full.`
        : `Node ${node.name} has a storage fault.`,
      detail: sentence('The node reports', group.map(({ text }) => text).join('; ')),
      verify: group.map(({ text, reason }) => ({ what: text, reason, is_fallback: true })),
      next: is_filling ? 'Extend the thin pool.' : 'Check the mounts and the disks of the host.',
      command: 'skein cluster verify',
    };
  });
}

const common = { severity: 'warning', alert_after_s: usual_delay_s } as const;

export const entry = defineProblems({
  kinds: {
    'pool-nearly-full': {
      ...common,
      meaning: `A directory, volume group or shared pool is ${warning_percent} % full, or a thin pool 80 %, which is then checked instead of its group. It is critical from ${critical_percent} %.`,
      remedy: 'Add space, or move or remove disks.',
      code: 'EPOOLSPACE',
      // It becomes an error when the inspection finds that guests are about to be paused.
      verify_as: 'WARNING',
      runbook: 'disk-full',
    },
    'storage-failing': {
      ...common,
      severity: 'critical',
      meaning:
        "A node's storage hangs or cannot be read, or an OSD is down. It is a warning if Ceph works without that OSD. For shared storage, the alert follows after 30 s.",
      remedy: 'Repair the mount, the disk, the file server or Ceph.',
      code: 'ENODESETUP',
    },
  },
  find: (facts) => [
    ...poolsOf(facts).flatMap((pool) => nearlyFull(facts, pool) ?? []),
    ...facts.state.list('nodes').flatMap((node) => reportedProblems(facts, node)),
    ...sharedFailures(facts).map(({ finding }) => finding),
  ],
  isUndecided: (facts, subject) =>
    subject.type === 'cluster' ? awaitsReports(facts) : lacksReport(facts, subject),
});
