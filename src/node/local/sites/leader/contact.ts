/**
 * Runs the leader's `exchange` calls with one paired cluster (site), in which both report their role for each
 * replicated instance. A job's exchange may overtake a periodic one. The state transitions are designed to
 * tolerate that.
 */

import { isDeepStrictEqual } from 'node:util';
import type { ReplicaReport } from '../../../../config/sites/replica.ts';
import type { OpsPorts } from '../../../../ops/types.ts';
import { announcement, observation, reportsFor } from '../exchange.ts';
import { ownSiteAddresses } from '../link/addresses.ts';
import type { AskSite } from '../protocol.ts';

export interface ContactDeps extends Pick<OpsPorts, 'state' | 'propose' | 'now_ms' | 'wall_s' | 'log'> {
  readonly ask: AskSite;
}

export interface Contact {
  /** The wall-clock time at which an answer was last applied, or null if this leader has not received any. */
  answered_at: number | null;
  /** Why the last exchange failed, or null if it succeeded. */
  problem: string | null;
  /** Begins an exchange if the interval has passed or this site's reports have changed. */
  exchangeIfDue(): void;
  /** Starts a new exchange. Resolves to its error message, or to null if it succeeds. */
  exchange(): Promise<string | null>;
}

const interval_ms = 3_000;

export function createContact(
  deps: ContactDeps,
  site: string,
  signal: AbortSignal,
  ended: () => void,
): Contact {
  let running = 0;
  let last_sent: readonly ReplicaReport[] = [];
  let due_ms = deps.now_ms();

  async function once(): Promise<null> {
    const replicas = reportsFor(deps.state, site);
    last_sent = replicas;
    const answer = await deps.ask(
      site,
      'exchange',
      { replicas, addresses: ownSiteAddresses(deps.state) },
      signal,
    );
    const command = observation(deps.state, site, answer.replicas, deps.wall_s());
    if (command !== null) await deps.propose(command);
    const moved = announcement(deps.state, site, answer.addresses, deps.wall_s());
    if (moved !== null) await deps.propose(moved);
    contact.answered_at = deps.wall_s();
    return null;
  }

  function finish(problem: string | null): string | null {
    if (problem !== null && contact.problem === null && !signal.aborted)
      deps.log('warn', 'a site does not answer', { site, error: problem });
    if (problem === null && contact.problem !== null) deps.log('info', 'a site answers again', { site });
    contact.problem = problem;
    due_ms = deps.now_ms() + interval_ms;
    running -= 1;
    ended();
    return problem;
  }

  function begin(): Promise<string | null> {
    running += 1;
    return once().then(finish, (error: Error) => finish(error.message));
  }

  const contact: Contact = {
    answered_at: null,
    problem: null,
    exchangeIfDue() {
      if (running > 0) return;
      if (deps.now_ms() >= due_ms || !isDeepStrictEqual(last_sent, reportsFor(deps.state, site)))
        void begin();
    },
    exchange: begin,
  };
  return contact;
}
