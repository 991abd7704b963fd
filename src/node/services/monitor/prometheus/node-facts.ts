/** Gathers the figures of this node and its instances for Prometheus. It needs no leader. */

import { covers, overdueBackups } from '../../../../config/backups/backup-coverage.ts';
import { backupStatusOf } from '../../../../config/backups/lost-targets.ts';
import type { Instance } from '../../../../config/model.ts';
import type { Member } from '../../../base/member-types.ts';
import type { Sample } from '../sampler.ts';
import type { PoolFigures } from '../usage-types.ts';
import type { HostFacts, InstanceFacts, NodeFacts } from './fact-types.ts';

const confirm_timeout_ms = 1_000;

function raftFacts({ replica, mesh }: Member): HostFacts['raft'] {
  const { id, role, leader, term, commit, applied, configuration } = replica.status();
  return {
    term,
    commit,
    applied,
    is_leader: role === 'leader',
    has_leader: leader !== 0,
    voters: configuration.voters.length,
    reachable_voters: configuration.voters.filter((voter) => voter === id || mesh.isUp(voter)).length,
  };
}

function instanceFacts(
  { state, lease }: Member,
  sample: Sample,
  overdue: ReadonlySet<string>,
  instance: Instance,
): InstanceFacts {
  const resyncs = lease.lastReport()?.mirrors ?? [];
  const replicas = instance.disks.flatMap((uuid, disk) => {
    const mirror = state.get('disks', uuid)?.mirror;
    if (mirror === undefined) return [];
    const resync = resyncs.find((one) => one.disk === uuid);
    const stalled = resync?.stalled === true || resync?.problem !== undefined;
    return [{ disk, in_sync: mirror.in_sync.length > 1, left_bytes: resync?.left_bytes ?? null, stalled }];
  });
  const backups = state
    .list('backup_targets')
    .flatMap(({ name }) => backupStatusOf(state, instance.uuid, name) ?? []);
  const is_covered = state.list('backup_schedules').some((schedule) => covers(state, schedule, instance));
  const backup_overdue = is_covered ? overdue.has(instance.uuid) : null;
  const counters = sample.guests.get(instance.uuid) ?? null;
  return { name: instance.name, counters, replicas, backups, backup_overdue };
}

/** Returns the age of this node's copy of the state, which is 0 if a leader confirms it now. */
async function stateAgeSeconds(member: Member): Promise<number> {
  try {
    await member.readBarrier(confirm_timeout_ms, false);
    return 0;
  } catch {
    return Math.round(member.env.now_ms() - member.appliedAt()) / 1000;
  }
}

export async function nodeFacts(
  member: Member,
  latest: () => Promise<Sample>,
  pools: readonly PoolFigures[],
): Promise<NodeFacts> {
  const { env, state, lease, node_uuid } = member;
  const [sample, state_age_s] = await Promise.all([latest(), stateAgeSeconds(member)]);
  const overdue = new Set(overdueBackups(state, env.wall_s()).map(({ instance }) => instance.uuid));
  return {
    node: state.get('nodes', node_uuid)?.name ?? member.options.name,
    sample_age_s: Math.round(env.now_ms() - sample.at_ms) / 1000,
    state_age_s,
    host: {
      counters: sample.host,
      pools,
      collectors: [...sample.answered],
      collect_s: Math.round(sample.duration_ms) / 1000,
      raft: raftFacts(member),
      lease: { stage: lease.stage(), left_s: Math.round(lease.left_ms()) / 1000 },
      tasks: (env.tasks?.reports() ?? []).map(({ problem: _, ...figures }) => figures),
    },
    instances: state
      .find('instances', `owner ${node_uuid}`)
      .map((one) => instanceFacts(member, sample, overdue, one)),
  };
}
