/**
 * Periodically checks this node's addresses and logs any problem. It restarts the agent if the agent has to
 * listen on a new address.
 */

import type { AddressProblem } from '../../../ops/verbs/host-verbs.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';
import type { AgentOptions } from '../../base/agent-options.ts';
import type { Host } from '../../base/host/host.ts';
import { type AddressCheckDeps, addressProblems } from './address-check.ts';
import { listenAddresses } from './listen-addresses.ts';

export interface AddressWatchDeps extends AddressCheckDeps {
  readonly env: Pick<Env, 'after' | 'log'>;
  readonly options: Pick<AgentOptions, 'listen' | 'given_listen'>;
  readonly host: Host;
  restart(reason: string): void;
}

export interface AddressWatch {
  problems(): Promise<readonly AddressProblem[]>;
  /** Call when `member.json` has new peers. */
  wake(): void;
  stop(): void;
}

/**
 * The interval between checks while there is a problem. The first check also waits this long, so that the
 * Raft log has been replayed.
 */
const problem_interval_ms = 3_000;
const interval_ms = 60_000;

export function watchAddresses(deps: AddressWatchDeps): AddressWatch {
  const { env, options, host } = deps;
  let logged: readonly string[] = [];

  async function check(): Promise<void> {
    const problems = await addressProblems(deps);
    for (const { text, fix } of problems) if (!logged.includes(text)) env.log('error', text, { next: fix });
    logged = problems.map(({ text }) => text);
    if (options.given_listen === undefined) return;
    const wanted = await listenAddresses(options.given_listen, host);
    const added = wanted.find((address) => !options.listen.includes(address));
    if (added === undefined || task.signal.aborted) return;
    task.stop();
    deps.restart(`it has to listen on ${added}`);
  }

  const task = startTask(env, 'host-addresses', {
    first_ms: problem_interval_ms,
    every_ms: () => (logged.length > 0 ? problem_interval_ms : interval_ms),
    on_failure: ['warn', 'cannot check the addresses of this host'],
    run: check,
  });
  return { problems: () => addressProblems(deps), wake: () => task.wake(0), stop: task.stop };
}
