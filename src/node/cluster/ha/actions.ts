/**
 * Carries out the HA actions that decide.ts has chosen, by proposing conditional Raft entries and submitting
 * jobs.
 */

import type { Command } from '../../../config/commands.ts';
import { failover_history_level } from '../../../config/ha/failovers.ts';
import { interruption } from '../../../ops/engine/interruptions.ts';
import type { LeaseGranter } from '../lease/lease-granter.ts';
import { proposeWithBar } from './await-outcome.ts';
import type { HaPorts } from './ha-ports.ts';
import type { HaAction } from './ha-types.ts';
import type { RepairJobs } from './repair/repair-jobs.ts';

export interface Actions {
  act(action: HaAction): Promise<void>;
  /**
   * Call it when a decision contains no `hold` action (which reports that automatic failover is on hold), so
   * that the next `hold` is logged even if its reason is the same.
   */
  holdEnded(): void;
}

export function createActions(
  ports: HaPorts,
  granter: Pick<LeaseGranter, 'bar' | 'heard'>,
  jobs: Pick<RepairJobs, 'repair'>,
): Actions {
  const { env, state } = ports;
  let held_reason = '';

  function lastHeartbeat(node_uuid: string): { readonly last_heartbeat?: number } {
    const heard_at_ms = granter.heard().get(node_uuid)?.heard_at_ms ?? null;
    const level = state.get('cluster', 'cluster')?.feature_level ?? 1;
    if (heard_at_ms === null || level < failover_history_level) return {};
    return { last_heartbeat: Math.max(0, env.wall_s() - (env.now_ms() - heard_at_ms) / 1000) };
  }

  async function act(action: HaAction): Promise<void> {
    switch (action.type) {
      case 'node-health': {
        const command: Extract<Command, { type: 'node-health' }> = {
          type: 'node-health',
          time: env.wall_s(),
          uuid: action.node,
          health: action.health,
          reason: action.reason,
          if_boot: action.if_boot,
        };
        if (action.health !== 'lost' && action.health !== 'fenced') {
          await ports.propose(command);
          return;
        }
        // The node must get no lease until this proposal is applied or refused, or it could keep its guests
        // running while it is declared lost (docs/internals/fencing.md, rule 4 for the leader). If the
        // outcome stays unknown, leases stay barred until a later proposal is decided.
        const release = granter.bar(action.node);
        await proposeWithBar(
          { after: env.after, propose: ports.propose, stopped: ports.stopped },
          { ...command, ...lastHeartbeat(action.node) },
          release,
        );
        return;
      }
      case 'repair':
        return jobs.repair(action);
      case 'stop-job':
        await ports.propose(interruption(state, action.job, action.reason, env.wall_s()));
        return;
      case 'hold':
        if (action.reason !== held_reason)
          env.log('warn', 'automatic failover is on hold', { reason: action.reason });
        held_reason = action.reason;
        return;
      default:
        throw new Error(`unknown action ${JSON.stringify(action satisfies never)}`);
    }
  }

  return {
    act,
    holdEnded() {
      held_reason = '';
    },
  };
}
