/** Carries out the actions of the decider (decide.ts), as conditional entries and as jobs. */
import type { Command } from '../../config/commands.ts';
import type { LeaseGranter } from '../lease/lease-granter.ts';
import { type HaPorts, instanceName } from './ha-ports.ts';
import type { HaAction } from './ha-types.ts';
import type { RepairJobs } from './repair-jobs.ts';
import { settleBar } from './settle-bar.ts';

export interface Actions {
  act(action: HaAction): Promise<void>;
  /** The last decision held nothing back, so the next `hold` is logged even if its reason is the same. */
  holdEnded(): void;
}

export function createActions(
  ports: HaPorts,
  granter: Pick<LeaseGranter, 'bar'>,
  jobs: Pick<RepairJobs, 'submit' | 'repair'>,
): Actions {
  const { env, state } = ports;
  let held_reason = '';

  async function act(action: HaAction): Promise<void> {
    switch (action.type) {
      case 'node-health': {
        const command: Command = {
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
        // Rule 4 of docs/internals/fencing.md: no lease from the proposal until it is applied or refused. Its outcome may stay
        // unknown although the lead is kept: then the bar stays until something proposed after it is decided.
        const release = granter.bar(action.node);
        await settleBar(
          { after: env.after, propose: ports.propose, stopped: ports.stopped },
          command,
          release,
        );
        return;
      }
      case 'failover':
      case 'remake':
      case 'start':
        return jobs.repair(action);
      case 'user-down': {
        const op = {
          OP_ID: 'OP_INSTANCE_SHUTDOWN',
          instance_name: instanceName(state, action.instance),
          admin_state_source: 'user',
          skein_if_ended: true,
        };
        await jobs.submit(action.instance, op, 'the guest shut itself down (user_shutdown)', 1);
        return;
      }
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
