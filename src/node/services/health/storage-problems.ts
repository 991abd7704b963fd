/** Pools that are nearly full or failing, and replicas that are out of sync. Pure. */

import { recordedDifference } from '../../../config/disks/comparisons.ts';
import { switchedTo } from '../../../config/disks/switched.ts';
import type { Disk, Node } from '../../../config/model.ts';
import { because, fieldsOf, reasonsOf } from '../../../errors/error-info.ts';
import { releasedStorageInfo } from '../../../errors/released-messages.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { stallText } from '../../../ops/opcodes/disk/disk-problems.ts';
import type { LiveNode } from '../../../ops/types.ts';
import { leftText } from '../../../text/resync-progress.ts';
import type { StorageProblem } from '../../local/guests/storage-watch.ts';
import {
  clusterSubject,
  type Facts,
  type Finding,
  isInMaintenance,
  isReachable,
  reportOf,
  sentence,
  shouldRun,
} from './facts.ts';
import { replicaCauses } from './guest-causes.ts';
import { aboutInstance } from './instance-problems.ts';
import { maintenance_s } from './node-problems.ts';
import { fullPoolId, type Pool, poolsOf } from './pools.ts';

const warning_percent = 85;
const critical_percent = 95;
/** How long a resync that makes progress may take before it raises an alert. */
const resync_s = 3600;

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
    detail: '',
    next: 'Add space, or move or remove disks.',
    command: 'skein node list-storage',
    since: null,
    alert_after_s: 60,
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
      next: is_filling ? 'Extend the thin pool.' : 'Check the mounts and the disks of the host.',
      command: 'skein cluster verify',
      since: null,
      alert_after_s: 60,
    };
  });
}

/**
 * Returns why a replica is out of sync, how many seconds that may last without an alert, and what to do if
 * waiting does not help.
 */
function replicaState(
  facts: Facts,
  disk: Disk,
  owner: string,
  behind: Node,
): readonly [string, number, string?] {
  const { name } = behind;
  if (isInMaintenance(facts, behind)) return [`Its node ${name} is out of service.`, maintenance_s];
  if (isLost(behind)) return [`Its node ${name} is down.`, 0];
  if (!isReachable(facts, behind)) return [`Its node ${name} is unreachable.`, 120];
  const copy = facts.live.get(owner)?.mirrors?.find((each) => each.disk === disk.uuid);
  const next = 'Remove the cause, and the resync continues by itself. Otherwise replace the replica.';
  if (copy?.problem !== undefined) return [sentence(`The resync to ${name} fails`, copy.problem), 0, next];
  if (copy?.stalled) return [sentence(`The resync to ${name} is stalled`, stallText(copy)), 0, next];
  if (copy === undefined) return [`The resync to ${name} has not started.`, resync_s];
  return [`The resync to ${name} has ${leftText([copy])}.`, resync_s];
}

/**
 * Returns the finding for a mirrored disk with a replica that is out of sync. It returns null for a stopped
 * instance, which needs no failover.
 */
function outOfSync(facts: Facts, disk: Disk): Finding | null {
  const instance = facts.state.get('instances', disk.instance);
  const uuid = disk.mirror?.nodes.find((node) => !disk.mirror?.in_sync.includes(node));
  const behind = facts.state.get('nodes', uuid ?? '');
  if (instance === undefined || behind === undefined || !shouldRun(instance)) return null;
  const secondary = facts.state.get('nodes', switchedTo(facts.state, instance) ?? '');
  if (secondary)
    return {
      ...aboutInstance(instance),
      id: `replica-out-of-sync/${instance.name}`,
      kind: 'replica-out-of-sync',
      severity: 'critical',
      text: `The primary replica of ${instance.name} has failed, so the instance uses only its secondary replica.`,
      detail: `The guest depends on both ${behind.name} and ${secondary.name} until it has moved.`,
      next: `Migrate the instance to ${secondary.name}, and repair the storage of ${behind.name}.`,
      causes: replicaCauses(facts, behind, instance),
      since: disk.mtime,
      alert_after_s: 0,
    };
  const [detail, wait_s, next] = replicaState(facts, disk, instance.owner.node, behind);
  return {
    ...aboutInstance(instance),
    id: `replica-out-of-sync/${instance.name}`,
    kind: 'replica-out-of-sync',
    severity: 'warning',
    text: `The secondary replica of ${instance.name} is out of sync, so the instance cannot fail over.`,
    detail,
    next:
      recordedDifference(facts.state, instance)?.remedy ??
      next ??
      'Wait for the resync, or replace the replica if its node will not return.',
    causes: replicaCauses(facts, behind, instance),
    since: disk.mtime,
    // Wait at least two minutes, because the first attempt to resync often fails while a node is still
    // starting.
    alert_after_s: isLost(behind) ? wait_s : Math.max(wait_s, 120),
  };
}

export function storageProblems(facts: Facts): readonly Finding[] {
  const replicas = facts.state
    .find('disks', 'behind')
    .flatMap((disk) => outOfSync(facts, disk) ?? [])
    .sort((a, b) => b.alert_after_s - a.alert_after_s);
  return [
    ...poolsOf(facts).flatMap((pool) => nearlyFull(facts, pool) ?? []),
    ...facts.state.list('nodes').flatMap((node) => reportedProblems(facts, node)),
    // Keep one finding for each instance: that of its most urgent disk, which is sorted last.
    ...new Map(replicas.map((finding) => [finding.id, finding])).values(),
  ];
}
