/**
 * The interface through which the parts of the HA loop read the state and propose changes during one leader's
 * term.
 */
import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { Env } from '../../../runtime/env.ts';
import { CommandRefused } from '../leader/command-refused.ts';

export interface HaPorts {
  readonly env: Env;
  readonly state: StateView;
  propose(command: Command): Promise<{ index: number; value: unknown }>;
  /** Whether this leader's term has ended. */
  stopped(): boolean;
}

/**
 * Runs `work` and only logs a failure, so that it does not hold up other actions. The next pass of the loop
 * tries again.
 */
export async function attempt(ports: HaPorts, what: string, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (ports.stopped()) return;
    const level = error instanceof CommandRefused ? 'info' : 'warn';
    ports.env.log(level, 'cannot submit a repair; retrying', { what, error: (error as Error).message });
  }
}

/** Proposes one command, and handles a failure as {@link attempt} does. */
export function attemptCommand(ports: HaPorts, what: string, command: Command): Promise<void> {
  return attempt(ports, what, async () => {
    await ports.propose(command);
  });
}

export const instanceName = (state: StateView, uuid: string): string =>
  state.get('instances', uuid)?.name ?? uuid;

export const nodeName = (state: StateView, uuid: string): string => state.get('nodes', uuid)?.name ?? uuid;
