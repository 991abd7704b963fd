/**
 * Automatic balancing. The leader periodically computes a balancing plan, and submits a job for one move at a
 * time. That job plans again before it moves anything (opcodes/balance-run.ts). The feature is off unless the
 * cluster parameter `balancing` is set.
 *
 * - The limit on moves per hour holds across changes of leader. The leader's wall-clock time is divided into
 *   slots, a job's request ID names its slot, and the state machine accepts each request ID only once.
 * - Balancing begins when all moves together would gain `start_gain`, and continues as long as one move gains
 *   `min_gain`. A nearly balanced cluster is therefore left alone.
 * - It waits while a node is unhealthy or another job moves instances. After each of its own jobs that
 *   failed, it waits longer.
 * - With `measured_load`, a busy node is relieved whatever the score gains (placement/balance/by-load.ts).
 */

import type { StateView } from '../../config/api.ts';
import { default_load_balancing } from '../../config/defaults.ts';
import type { Balancing, Job } from '../../config/model.ts';
import { type BalancePlan, nextMove } from '../../placement/balance/balance-plan.ts';
import { backoffDelay } from '../../runtime/backoff.ts';
import { startTask } from '../../runtime/task.ts';
import { counted } from '../../text/quantities.ts';
import { isFinal } from '../engine/job-runner.ts';
import { troubleOf } from '../maintenance/trouble.ts';
import { balance_id } from '../opcodes/cluster/balance-run.ts';
import type { OpsPorts } from '../types.ts';
import { loadFacts } from './load-facts.ts';

export type BalancerDeps = Pick<
  OpsPorts,
  'state' | 'propose' | 'placement' | 'live' | 'wall_s' | 'after' | 'log' | 'tasks' | 'periodLoads'
>;

export interface Balancer {
  /** Call this when the cluster's parameters have changed. */
  wake(): void;
  stop(): void;
}

export const request_prefix = 'balancing-';
const checks_per_slot = 4;
const max_check_interval_ms = 60_000;
/** The number of moves to plan, which is enough to estimate the total gain. Only the first move is made. */
const planned_moves = 20;
const most_skipped_slots = 64;

export function createBalancer(deps: BalancerDeps): Balancer {
  async function checkBalance(signal: AbortSignal): Promise<void> {
    const settings = settingsOf(deps.state);
    if (settings === null) return;
    const slot_s = slotSeconds(settings);
    const slot = Math.floor(deps.wall_s() / slot_s);
    if (mayMove(deps, settings, slot) === null) return;
    const { moves_per_hour, start_gain, measured_load, busy_percent, ...limits } = {
      ...default_load_balancing,
      ...settings,
    };
    const plan = await deps.placement.report({
      type: 'balance',
      group: null,
      max_moves: planned_moves,
      ...limits,
      ...(measured_load && { by_load: await loadFacts(deps.state, deps, deps.wall_s(), busy_percent) }),
    });
    // Planning may take long, so check again. Meanwhile the leader or the parameters may have changed, or an
    // operator may have submitted a job.
    if (signal.aborted || settingsOf(deps.state) !== settings) return;
    const begun = mayMove(deps, settings, slot);
    if (begun === null) return;
    const gain = gainOf(plan);
    const move = nextMove(plan);
    if (!move?.relief && (gain === 0 || (!begun.going_on && gain < start_gain))) return;
    const { allow_restart, min_gain, gain_per_gib, gain_per_down_s } = limits;
    const op = {
      OP_ID: balance_id,
      max_moves: 1,
      min_gain,
      gain_per_gib,
      gain_per_down_s,
      allow_restart,
      ...(measured_load && { busy_percent }),
    };
    const cause = move?.relief ? `node ${move.from.name} is busy` : `score can improve by ${gain.toFixed(4)}`;
    const why = `automatic balancing: ${cause}, at most ${counted(moves_per_hour, 'move')} per hour`;
    await deps.propose({
      type: 'job-submit',
      time: deps.wall_s(),
      request_id: requestId(slot_s, slot),
      jobs: [{ ops: [op], priority: 10, depends: [], reason: [['skein', why, 0]] }],
    });
  }

  const task = startTask(deps, 'balancing', {
    every_ms() {
      const settings = settingsOf(deps.state);
      return settings && Math.min((slotSeconds(settings) * 1000) / checks_per_slot, max_check_interval_ms);
    },
    on_failure: ['info', 'could not compute a balancing plan'],
    run: checkBalance,
  });
  return { wake: task.reschedule, stop: task.stop };
}

const settingsOf = (state: StateView): Balancing | null => state.get('cluster', 'cluster')?.balancing ?? null;
const slotSeconds = ({ moves_per_hour }: Balancing): number => 3600 / moves_per_hour;
const requestId = (slot_s: number, slot: number): string => `${request_prefix}${Math.round(slot_s)}s-${slot}`;

function gainOf({ groups }: BalancePlan): number {
  return groups.reduce((sum, { before, after }) => sum + before - after, 0);
}

/**
 * Returns null if no move is allowed now. Otherwise `going_on` says whether the balancer made a move within
 * the last two slots.
 */
function mayMove(
  { state, live }: Pick<BalancerDeps, 'state' | 'live'>,
  settings: Balancing,
  slot: number,
): { readonly going_on: boolean } | null {
  const slot_s = slotSeconds(settings);
  if (state.get('requests', requestId(slot_s, slot)) !== undefined) return null;
  const jobs = state.list('jobs');
  if (jobs.some(movesInstances) || troubleOf(state, live) !== null) return null;
  const own = jobs.filter((job) => job.request_id.startsWith(request_prefix)).toSorted((a, b) => b.id - a.id);
  const last = own[0];
  if (last === undefined) return { going_on: false };
  // The absolute value is needed because a former leader's clock may have been ahead by any amount.
  const slots_since = Math.abs(slot - Math.floor(last.received_timestamp / slot_s));
  const good = own.findIndex(({ status }) => status === 'success');
  const failures = good < 0 ? own.length : good;
  if (failures > 0 && slots_since < backoffDelay(1, most_skipped_slots, failures)) return null;
  return { going_on: slots_since <= 2 && moved(last) };
}

/**
 * Returns whether an unfinished job moves instances or empties nodes. Other jobs are no reason to wait,
 * because their instance locks protect them.
 */
function movesInstances(job: Job): boolean {
  return !isFinal(job.status) && job.ops.some(({ input }) => many_instances.has(input.OP_ID));
}

const many_instances = new Set([
  balance_id,
  'OP_MAINTENANCE_RUN',
  'OP_NODE_EVACUATE',
  'OP_NODE_GO_DOWN',
  'OP_NODE_UNDRAIN',
  'OP_INSTANCE_FAILOVER',
  'OP_INSTANCE_MIGRATE',
  'OP_NODE_MIGRATE',
  'OP_NODE_REMOVE',
  'OP_CLUSTER_DESTROY',
]);

function moved({ ops }: Job): boolean {
  return ops.some(({ result }) => {
    const moves = (result as { readonly moves?: unknown } | null)?.moves;
    return typeof moves === 'number' && moves > 0;
  });
}
