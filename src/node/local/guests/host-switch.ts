/**
 * Creates and maintains the Open vSwitch bridge that this node's parameters specify. This covers the cases
 * that no job handles: a new cluster, a join, a reboot, and changes that were made while the node was down.
 */
import type { StateView } from '../../../config/api.ts';
import { type NodeSwitch, switchOfNode } from '../../../config/nodes/node-switch.ts';
import { DriverError } from '../../../drivers/types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Drivers } from '../../base/host/drivers.ts';

const retry_ms = 10_000;

interface HostSwitchDeps {
  readonly env: Pick<Env, 'log' | 'now_ms'>;
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Pick<Drivers, 'switches'>;
  readonly node_uuid: string;
  /** Returns null if this node has a valid lease, which means that its state is up to date. */
  mayStart(): string | null;
}

/** Returns why this host cannot create the switch. Returns null if it can, or if no switch is configured. */
export async function switchProblem(
  { switches }: Pick<Drivers, 'switches'>,
  wanted: NodeSwitch | null,
): Promise<string | null> {
  try {
    if (wanted !== null) await switches?.check(wanted);
    return null;
  } catch (error) {
    const hint = error instanceof DriverError && error.hint ? ` (${error.hint})` : '';
    return `${(error as Error).message}${hint}`;
  }
}

/**
 * Call the returned function regularly. Pass true if a guest has lost its link, because the switch may then
 * be missing. The function never rejects.
 */
export function followSwitch({
  env,
  state,
  drivers,
  node_uuid,
  mayStart,
}: HostSwitchDeps): (is_suspect?: boolean) => Promise<void> {
  let created = 'null';
  let reported = '';
  /** The earliest time for the next attempt. It is infinite while a call is in progress. */
  let next_ms = 0;
  return async (is_suspect = false) => {
    const wanted = switchOfNode(state, node_uuid);
    const key = JSON.stringify(wanted);
    if ((key === created && !is_suspect) || env.now_ms() < next_ms || mayStart() !== null) return;
    next_ms = Number.POSITIVE_INFINITY;
    try {
      if (wanted !== null) await drivers.switches?.create(wanted);
      [created, reported, next_ms] = [key, '', 0];
    } catch (error) {
      const { message } = error as Error;
      if (message !== reported) env.log('warn', 'cannot set up the Open vSwitch bridge', { error: message });
      [created, reported, next_ms] = ['', message, env.now_ms() + retry_ms];
    }
  };
}
