/**
 * Reports scheduled backups, and scheduled replication to another cluster (site), that are due but cannot
 * begin. Only the leader knows why a job waits, so only the leader reports.
 */

import type { Job } from '../../../../config/model.ts';
import type { TableReader } from '../../../../config/store/table-reader.ts';
import { releasedWait } from '../../../../errors/released-messages.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import type { JobWait } from '../../../../ops/types.ts';
import type { Probe, ProbeWorld } from '../probe.ts';
import { transfer_names } from './transfer-kinds.ts';

type World = Pick<ProbeWorld, 'env' | 'state' | 'node_uuid' | 'ask'>;

const every_ms = 10_000;
const stalled_after_ms = 40_000;

interface Wait {
  readonly id: string;
  readonly what: string;
  /** The ID of the next job to run, or undefined if no job could be submitted. */
  readonly job: number | undefined;
}

const opOf = ({ ops }: Job): string => ops[0]?.input.OP_ID ?? '';
const isWaiting = ({ status }: Job): boolean => status === 'queued' || status === 'waiting';

/** Returns the ID of the first job if all of the jobs are waiting, and otherwise undefined. */
const firstIfAllWait = (jobs: readonly Job[]): number | undefined =>
  jobs.every(isWaiting) ? jobs[0]?.id : undefined;

function waits(state: TableReader, wall_s: number): readonly Wait[] {
  const open = state.find('jobs', 'open');
  const found: Wait[] = [];
  for (const { name, due, paused } of state.list('backup_schedules')) {
    const own = open.filter(({ reason }) => reason.some(([, text]) => text === `backup schedule ${name}`));
    // Ignore a running `OP_BACKUP_SCHEDULE_RUN` job, which only waits for the jobs that it has submitted.
    const job = firstIfAllWait(own.filter((one) => isWaiting(one) || opOf(one) !== 'OP_BACKUP_SCHEDULE_RUN'));
    if (job !== undefined || (own.length === 0 && !paused && due <= wall_s))
      found.push({ id: `schedule/${name}`, what: `the backup schedule ${name}`, job });
  }
  const job = firstIfAllWait(
    open.filter((one) => ['OP_REPLICA_SEND', 'OP_REPLICA_RECEIVE'].includes(opOf(one))),
  );
  return job === undefined
    ? found
    : [...found, { id: 'replication', what: 'the replication between sites', job }];
}

/**
 * Returns whether the job is waiting for a data transfer, such as a migration or another backup. That is
 * normal, and a transfer that stalls is reported separately.
 */
function waitsForTransfer(state: TableReader, { blockers, is_queued }: JobWait): boolean {
  const transfers = state
    .list('steps')
    .filter(({ status, verb }) => status === 'open' && verb in transfer_names);
  return transfers.some(({ job }) => is_queued || blockers.includes(job));
}

function stalled({ id, what, job }: Wait, why: string | null): HostProblem {
  return {
    id,
    kind: 'work-stalled',
    severity: 'warning',
    text: `finds ${what} stalled: ${job === undefined ? 'it is due, but its job cannot be submitted' : `job ${job} ${why}`}`,
    remedy:
      job === undefined
        ? 'Read the reason with "skein logs" on that node.'
        : 'End the job or delete the filter that holds it up: see "skein job list" and "skein filter list".',
  };
}

export function createScheduleProbe({ env, state, node_uuid, ask }: World): Probe {
  let since_ms = new Map<string, number>();
  return {
    name: 'schedules',
    every_ms,
    async run() {
      const before = since_ms;
      since_ms = new Map();
      const problems: HostProblem[] = [];
      for (const wait of waits(state, env.wall_s())) {
        const answer = await ask(node_uuid, 'lead.why', { job: wait.job ?? 0 }).catch(() => null);
        if (answer === null) return [];
        const { why } = answer;
        if (
          wait.job !== undefined &&
          (why === null || waitsForTransfer(state, answer.wait ?? releasedWait(why)))
        )
          continue;
        const key = `${wait.id} ${wait.job}`;
        since_ms.set(key, before.get(key) ?? env.now_ms());
        if (env.now_ms() - since_ms.get(key)! >= stalled_after_ms) problems.push(stalled(wait, why));
      }
      return problems;
    },
  };
}
