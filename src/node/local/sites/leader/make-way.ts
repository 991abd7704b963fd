/**
 * Finds the jobs that must be canceled to give way to others. The periodic jobs that replicate instances to a
 * paired cluster (site) give way to the administrator's jobs, and the jobs of project members (tenants) give
 * way to the jobs of site replication. This file does no I/O.
 */

import type { StateView } from '../../../../config/api.ts';
import type { Job } from '../../../../config/model.ts';
import { parentSource } from '../../../../ops/engine/child-jobs.ts';
import { leavesGuestAlone } from '../../../../ops/engine/guest-effects.ts';
import { jobLocks } from '../../../../ops/engine/job-gate.ts';
import { opcodes } from '../../../../ops/opcodes/registry.ts';
import { opOf } from './decide.ts';

/** The source in the reason trail of the jobs that the leader submits by itself. */
export const periodic_source = 'skein:replication';

const max_wait_s = 60;

const isPeriodicSend = (job: Job): boolean =>
  opOf(job).OP_ID === 'OP_REPLICA_SEND' && job.reason[0]?.[0] === periodic_source;

const isPeriodicComparison = (job: Job): boolean =>
  opOf(job).OP_ID === 'OP_REPLICA_VERIFY' && opOf(job)['background'] === true;

function holdsUp(state: StateView, transfer: Job, waiting: Job): boolean {
  // A waiting backup does not interrupt a transfer. Otherwise a nightly backup would keep a long first
  // transfer from ever finishing.
  if (leavesGuestAlone(opcodes, waiting, String(opOf(transfer)['instance_name']))) return false;
  return jobLocks(opcodes, waiting, state).some(
    ({ name, exclusive, if_free }) =>
      !if_free && transfer.locks.some((held) => held.name === name && (exclusive || held.exclusive)),
  );
}

/**
 * Returns the periodic transfers whose locks another job has been waiting for too long, each with the ID of
 * the waiting job.
 */
export function transfersInTheWay(
  state: StateView,
  wall_s: number,
): readonly { job: number; waiting: number }[] {
  const open = state.find('jobs', 'open');
  const isOld = (time: number | null): boolean => time !== null && wall_s - time >= max_wait_s;
  const impatient = open.filter((job) => job.status === 'waiting' && isOld(job.received_timestamp));
  return open
    .filter((job) => isPeriodicSend(job) && !job.cancel_requested && isOld(job.start_timestamp))
    .flatMap((transfer) => {
      const waiting = impatient.find((job) => holdsUp(state, transfer, job));
      return waiting ? [{ job: transfer.id, waiting: waiting.id }] : [];
    });
}

/**
 * Returns whether a job takes precedence over the jobs of project members. That is true for a job that
 * updates a standby (the stopped copy of the other site's instance), and for one that a site operation has
 * submitted, such as a takeover, a planned move or a test boot of standbys.
 */
const outranksMembers = (job: Job): boolean =>
  job.project === undefined &&
  (opOf(job).OP_ID === 'OP_REPLICA_RECEIVE' || /^gnt:opcode:site_/.test(parentSource(job.reason) ?? ''));

/**
 * Returns the running jobs of project members whose locks a job of site replication has been waiting for too
 * long.
 */
export function memberJobsInTheWay(state: StateView, wall_s: number): readonly Job[] {
  const open = state.find('jobs', 'open');
  const running = open.filter(({ project, status }) => project !== undefined && status === 'running');
  if (running.length === 0) return [];
  const wanted_locks = open
    .filter(
      (job) =>
        job.status === 'waiting' && wall_s - job.received_timestamp >= max_wait_s && outranksMembers(job),
    )
    .flatMap((job) => jobLocks(opcodes, job, state));
  return running.filter(({ locks }) =>
    wanted_locks.some(
      ({ name, exclusive, if_free }) =>
        !if_free && locks.some((held) => held.name === name && (exclusive || held.exclusive)),
    ),
  );
}

const kept_per_status = 10;

/**
 * Returns the finished periodic jobs except the newest few. If they were not archived, they would soon push
 * all other jobs out of the job list.
 */
export function jobsToArchive(state: StateView): readonly number[] {
  const needed = new Set(state.find('jobs', 'open').flatMap(({ depends }) => depends.map(({ job }) => job)));
  const ended = state
    .list('jobs')
    .filter((job) => job.end_timestamp !== null && !needed.has(job.id))
    .filter(
      (job) => isPeriodicSend(job) || opOf(job).OP_ID === 'OP_REPLICA_RECEIVE' || isPeriodicComparison(job),
    );
  const surplus = [...Map.groupBy(ended, ({ status }) => status).values()].flatMap((jobs) =>
    jobs.slice(0, -kept_per_status).map(({ id }) => id),
  );
  // Archive only in batches, so that one Raft log entry covers many jobs.
  return surplus.length < kept_per_status ? [] : surplus;
}
