/**
 * Carries the attempts of repairs over to the next leader: in the replicated state from feature level 7, and
 * otherwise through their jobs.
 */
import type { StateView } from '../../../../config/api.ts';
import { levelHasCommand } from '../../../../config/commands.ts';
import {
  attemptKey,
  down_cause,
  max_attempts_per_entry,
  type RepairAttempt,
} from '../../../../config/ha/repair-attempts.ts';
import { cluster_key } from '../../../../config/keys.ts';
import { causeOfRepair, repairedInstance } from '../../../../ops/engine/urgent-repairs.ts';
import { attemptCommand, type HaPorts } from '../ha-ports.ts';
import type { Attempt, Attempts } from '../world.ts';
import { attemptOf, longest_delay_ms } from './attempts.ts';

/** A change of leader lengthens a delay by at most this time, or by a quarter. */
const age_step_ms = 10_000;

const hasTable = (state: StateView): boolean =>
  levelHasCommand(state.get('cluster', cluster_key)?.feature_level ?? 1, 'repair-attempts');

/** Returns the attempts that a new leader begins with. It adds the unfinished jobs in its first pass. */
export function loadAttempts(state: StateView, now_ms: number): Map<string, Attempt> {
  const found = new Map<string, Attempt>();
  for (const { age_ms, ...stored } of state.list('repair_attempts'))
    found.set(attemptKey(stored.instance, stored.cause), { ...stored, at_ms: now_ms - age_ms });
  if (hasTable(state)) return found;
  for (const job of state.list('jobs')) {
    const instance = job.end_timestamp === null ? undefined : repairedInstance(state, job);
    if (instance === undefined) continue;
    const cause = causeOfRepair(job);
    const key = attemptKey(instance.uuid, cause);
    // It is not known how much of the delay has passed, and a guest that is down must not wait twice.
    const at_ms = cause === down_cause ? now_ms - longest_delay_ms : now_ms;
    if (job.status === 'success') found.delete(key);
    else found.set(key, { ...attemptOf(job, instance, found.get(key), at_ms), state: 'failed' });
  }
  return found;
}

/**
 * A first attempt that goes well needs no entry, so the loss of a host costs no more entries than its jobs.
 */
const isWorthStoring = ({ state, count, successes }: Attempt): boolean =>
  state === 'failed' || count > 1 || successes > 0;

function differs(now: RepairAttempt, stored: RepairAttempt | undefined): boolean {
  if (stored?.job !== now.job || stored.state !== now.state || stored.nodes !== now.nodes) return true;
  return now.state !== 'running' && now.age_ms - stored.age_ms >= Math.max(age_step_ms, stored.age_ms / 4);
}

/** Returns a function that brings the table up to date in the background, so that no repair waits for it. */
export function createAttemptWriter(ports: HaPorts): (attempts: Attempts) => void {
  const { env, state } = ports;
  let is_writing = false;
  return (attempts) => {
    if (is_writing || !hasTable(state)) return;
    const kept = new Map([...attempts].filter(([, attempt]) => isWorthStoring(attempt)));
    const put = [...kept]
      .flatMap(([key, { at_ms, ...attempt }]) => {
        const row = { ...attempt, age_ms: Math.round(Math.min(env.now_ms() - at_ms, longest_delay_ms)) };
        return differs(row, state.get('repair_attempts', key)) ? row : [];
      })
      .slice(0, max_attempts_per_entry);
    const drop = state
      .list('repair_attempts')
      .map(({ instance, cause }) => attemptKey(instance, cause))
      .filter((key) => !kept.has(key))
      .slice(0, max_attempts_per_entry);
    if (put.length + drop.length === 0) return;
    is_writing = true;
    const command = { type: 'repair-attempts', time: env.wall_s(), put, drop } as const;
    void attemptCommand(ports, 'the attempts of repairs', command).finally(() => {
      is_writing = false;
    });
  };
}
