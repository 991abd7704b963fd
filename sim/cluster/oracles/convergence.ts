/**
 * The checks that must pass after all faults have ended: the cluster converges (oracle O8), every job has
 * ended (O11), and nothing is left over (O12). Each check returns a message about the first unmet condition,
 * or null.
 */

import { asideVolume } from '../../../src/config/disks/aside-replicas.ts';
import { stoppedSyncObstacle } from '../../../src/config/disks/stopped-sync.ts';
import { limits } from '../../../src/config/limits.ts';
import type { Instance, Job } from '../../../src/config/model.ts';
import { isOnSharedStorage, nodesWith } from '../../../src/config/snapshots/snapshots.ts';
import { archive_after_s } from '../../../src/ops/engine/archiver.ts';
import type { SimCluster } from '../cluster.ts';
import { isDrbd } from '../host/drbd/driver.ts';
import { lacksDevices } from './device-supply.ts';
import { jobTwice, notUndone } from './jobs.ts';

/**
 * Checks O8 and O11: there is one leader, all Raft replicas are up to date, all jobs have ended, and
 * instances run where they should. Returns null if the cluster has converged.
 */
export function notConverged(cluster: SimCluster): string | null {
  const leader = cluster.leader();
  if (leader === null) return 'no leader';
  const { state, replica } = leader.member;
  const { commit, term, configuration } = replica.status();
  const { voters } = configuration;
  const lost = state.list('nodes').filter((one) => voters.includes(one.member) && isLost(cluster, one.name));
  if (2 * lost.length >= voters.length) return 'the leader has lost its majority for good';
  for (const node of state.list('nodes')) {
    const host = cluster.hosts.find((one) => one.name === node.name)!;
    if (host.lost) continue;
    const member = host.member;
    if (member === null || member.node_uuid !== node.uuid) return `${host.name} is not up`;
    const status = member.replica.status();
    if (status.term !== term) return `${host.name} is in term ${status.term}, not ${term}`;
    if (status.applied !== commit) return `${host.name} has applied ${status.applied} of ${commit}`;
    if (node.health !== 'member' && !node.offline) return `node ${node.name} is ${node.health}`;
    if (member.lease.mayStart() !== null) return `${host.name}: ${member.lease.mayStart()}`;
  }
  for (const job of state.list('jobs'))
    if (job.end_timestamp === null) return `job ${job.id} is ${job.status}`;
  for (const instance of state.list('instances')) {
    const wrong = wrongPlace(cluster, instance, nameOf(cluster, instance)) ?? notMirrored(cluster, instance);
    if (wrong !== null) return wrong;
  }
  for (const { uuid, dev_type } of state.list('disks')) {
    const wrong = isDrbd(dev_type) ? cluster.drbd.notConnected(state, uuid) : null;
    if (wrong !== null) return wrong;
  }
  const holders = cluster.oracles.holders;
  if (holders.join() !== (state.get('cluster', 'cluster')?.master_ip_down ? '' : leader.host.name))
    return `the master address is on [${holders.join(' ')}], the leader is ${leader.host.name}`;
  return null;
}

/**
 * Checks that both replicas of each disk are in sync. That is not required if one of their hosts is
 * permanently lost, or if the instance is stopped and cannot resync.
 */
function notMirrored(cluster: SimCluster, instance: Instance): string | null {
  const state = cluster.leader()?.member.state;
  if (state === undefined) return null;
  if (instance.admin_state !== 'up' && stoppedSyncObstacle(state, instance) !== null) return null;
  for (const uuid of instance.disks) {
    const mirror = state.get('disks', uuid)?.mirror;
    if (mirror === undefined) continue;
    const names = mirror.nodes.map((node) => state.get('nodes', node)?.name ?? '?');
    if (names.some((name) => isLost(cluster, name))) continue;
    if (mirror.in_sync.length < mirror.nodes.length)
      return `${instance.name} has one copy that counts of ${names}`;
    const lacking = cluster.mirrors.lacking(uuid);
    if (lacking !== null) return lacking;
  }
  return null;
}

function nameOf(cluster: SimCluster, instance: Instance): string {
  return cluster.leader()?.member.state.get('nodes', instance.owner.node)?.name ?? '?';
}

function isLost(cluster: SimCluster, name: string): boolean {
  return cluster.hosts.some((host) => host.name === name && host.lost);
}

function wrongPlace(cluster: SimCluster, instance: Instance, owner: string): string | null {
  const on = [...cluster.oracles.hostsRunning(instance.uuid)];
  // An instance whose host is permanently lost may stay down. explained.ts checks that the cluster explains
  // why.
  if (instance.admin_state === 'up' && on.length === 0 && isLost(cluster, owner)) return null;
  // So may one for which no host has a device.
  const { state } = cluster.leader()!.member;
  if (instance.admin_state === 'up' && on.length === 0 && lacksDevices(cluster, state, instance)) return null;
  const wanted = instance.admin_state === 'up' ? [owner] : [];
  // An instance stays marked as down even if its guest could not be stopped. The job reports that, and so
  // does `cluster verify`.
  if (wanted.length === 0 && on.join() === owner && couldNotStop(cluster, instance.name, owner)) return null;
  return on.join() === wanted.join()
    ? null
    : `instance ${instance.name} is ${instance.admin_state} on ${owner} and runs on [${on.join(' ')}]`;
}

/**
 * The result of a shutdown, or the warning of a failed start that could not stop the guest again. Other ops
 * have neither.
 */
function stopReports({ input, log, result }: Job['ops'][number], name: string): readonly string[] {
  if (input['instance_name'] !== name) return [];
  if (input.OP_ID === 'OP_INSTANCE_SHUTDOWN') return [JSON.stringify(result)];
  // The reboot of a stopped instance is a start.
  if (input.OP_ID !== 'OP_INSTANCE_STARTUP' && input.OP_ID !== 'OP_INSTANCE_REBOOT') return [];
  return log
    .map(([, , , text]) => String(text))
    .filter((text) => text.startsWith('step "start" was not rolled back'));
}

/**
 * Whether the last job that was to stop the guest failed, and an injected fault explains a failure since the
 * last success.
 */
function couldNotStop(cluster: SimCluster, name: string, host: string): boolean {
  const jobs = (cluster.leader()?.member.state.list('jobs') ?? [])
    .map(({ id, status, ops }) => ({ id, status, reports: ops.flatMap((op) => stopReports(op, name)) }))
    .filter(({ reports }) => reports.length > 0)
    .sort((a, b) => a.id - b.id);
  if (jobs.at(-1)?.status !== 'error') return false;
  return jobs
    .slice(jobs.findLastIndex(({ status }) => status === 'success') + 1)
    .some(({ reports }) => reports.some((text) => cluster.injected.explain(host, text)));
}

/**
 * Checks that every acknowledged job still exists exactly once (O3, acknowledged changes persist), and that
 * failed jobs have left nothing behind (O11).
 */
export function lostJob(cluster: SimCluster): string | null {
  const state = cluster.leader()?.member.state;
  if (state === undefined) return 'no leader';
  const jobs = new Map(state.list('jobs').map((job) => [job.id, job.request_id]));
  // Old jobs are archived by the leader's boot-time clock, which may run a few percent fast.
  const oldest_ms = cluster.time.now_ms * 1.05;
  // Only a limited number of finished jobs is kept: those that ended last.
  const all_kept =
    oldest_ms < archive_after_s * 1000 &&
    [...state.list('jobs')].filter((job) => job.end_timestamp !== null).length < limits.finished_jobs;
  for (const [id, request] of cluster.oracles.acknowledged) {
    const kept = jobs.get(id);
    if (kept === undefined ? all_kept : kept !== request)
      return `O3: job ${id} of ${request} is ${kept ?? 'gone'}`;
  }
  return jobTwice(state) ?? (all_kept ? notUndone(state) : null);
}

/** Checks O12: no disk, guest or journal entry is left over or missing. */
export function leftOver(cluster: SimCluster): string | null {
  const leader = cluster.leader();
  if (leader === null) return 'no leader';
  const { state } = leader.member;
  const instances = new Map(state.list('instances').map((one) => [one.uuid, one]));
  const shared = new Set<string>();
  const own = new Map<string, Set<string>>();
  for (const disk of state.list('disks')) {
    if (isDrbd(disk.dev_type)) continue;
    const path = String(disk.logical_id[1]);
    if (disk.dev_type === 'sharedfile') shared.add(path);
    else if (disk.dev_type === 'rbd') shared.add(disk.logical_id.join('/'));
    else {
      const owner =
        state.get('nodes', disk.detached?.node ?? '')?.name ?? nameOf(cluster, instances.get(disk.instance)!);
      const holders = disk.mirror && [
        ...disk.mirror.nodes,
        ...(disk.mirror.kept ?? []).map(({ node }) => node),
      ];
      const copies = holders?.map((uuid) => state.get('nodes', uuid)?.name ?? '?') ?? [owner];
      for (const name of copies) own.set(name, (own.get(name) ?? new Set()).add(path));
    }
  }
  for (const { node, volume, status } of state.list('aside_replicas')) {
    const { logical_id } = asideVolume(volume, status === 'returned' ? 'partial' : 'kept');
    const name = state.get('nodes', node)?.name ?? '?';
    own.set(name, (own.get(name) ?? new Set()).add(String(logical_id[1])));
  }
  for (const snapshot of state.list('snapshots'))
    for (const node of nodesWith(snapshot, 'complete')) {
      const name = state.get('nodes', node)?.name ?? '?';
      if (!own.has(name)) own.set(name, new Set());
      const files = isOnSharedStorage(snapshot) ? shared : own.get(name)!;
      for (const { logical_id } of snapshot.volumes)
        files.add(String(logical_id[1]).startsWith('/') ? String(logical_id[1]) : logical_id.join('/'));
    }
  const here = cluster.hosts.filter(
    (host) => !host.lost && state.list('nodes').some((node) => node.name === host.name),
  );
  // After a cluster recovery, it is unknown which files the lost hosts last created or removed.
  const wrong = cluster.oracles.was_recovered
    ? null
    : (differ('shared storage', cluster.shared_files, shared) ??
      here
        .map(
          ({ name, files }) =>
            differ(name, files, own.get(name) ?? new Set(), (path) => cluster.orphans.has(name, path)) ??
            cluster.drbd.leftOn(state, name, (disk) => cluster.orphans.has(name, disk)),
        )
        .find((found) => found !== null) ??
      null);
  if (wrong !== null) return wrong;
  for (const host of cluster.hosts) {
    for (const guest of host.kernel?.guests.values() ?? []) {
      const instance = instances.get(guest.guest.uuid);
      // On a host that was removed while it was lost, a guest stays paused until an operator runs
      // `node leave --force`.
      const still = !cluster.oracles.hostsRunning(guest.guest.uuid).has(host.name);
      if (!here.includes(host) && still) continue;
      if (
        instance === undefined ||
        nameOf(cluster, instance) !== host.name ||
        instance.owner.epoch !== guest.guest.epoch
      )
        return `O12: guest ${guest.spec.name} ${guest.spec.tag} is left on ${host.name}`;
    }
    // A removed host may not know of its removal, so its journal is not checked.
    if (here.includes(host) && host.journal.count > 0)
      return `O12: ${host.journal.count} journal entries are left on ${host.name}`;
  }
  return null;
}

function differ(
  where: string,
  files: ReadonlyMap<string, number>,
  wanted: ReadonlySet<string>,
  isReported: (path: string) => boolean = () => false,
): string | null {
  for (const path of files.keys())
    if (!wanted.has(path) && !isReported(path)) return `O12: ${path} is left on ${where}`;
  for (const path of wanted) if (!files.has(path)) return `O12: ${path} is missing on ${where}`;
  return null;
}
