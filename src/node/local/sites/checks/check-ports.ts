/**
 * The functions with which jobs check whether standby instances could start, at this site or the other. Sites
 * are two paired clusters, and a standby is the stopped copy of an instance of the other site. One call may
 * take only a few seconds, so it is repeated until the nodes have finished their checks.
 */

import type { StateView } from '../../../../config/api.ts';
import { mayCompare } from '../../../../config/sites/comparison.ts';
import type { StandbyCheck, StandbyQuestion } from '../../../../config/sites/standby-check.ts';
import { hasReason } from '../../../../errors/error-info.ts';
import type { SitePorts } from '../../../../ops/types.ts';
import type { Env } from '../../../../runtime/env.ts';
import { sleep } from '../../../../runtime/sleep.ts';
import type { AskSite } from '../protocol.ts';

export interface CheckDeps extends Pick<Env, 'now_ms' | 'after'> {
  readonly state: StateView;
  readonly ask: AskSite;
  /** Undefined in tests. */
  readonly checkStandbys?:
    | ((questions: readonly StandbyQuestion[], max_age_ms: number) => Promise<StandbyCheck[]>)
    | undefined;
}

const switch_timeout_ms = 180_000;
/**
 * The timeout for checks at this site. It is short because a user may be waiting for a dry run of making the
 * standbys the primary instances (a promotion).
 */
const local_timeout_ms = 20_000;
const pause_ms = 500;

export function checkPorts(
  deps: CheckDeps,
  signal: AbortSignal,
): Pick<SitePorts, 'checkHere' | 'checkThere' | 'warnings'> {
  async function repeat(
    timeout_ms: number,
    once: (max_age_ms: number) => Promise<StandbyCheck[]>,
  ): Promise<StandbyCheck[]> {
    const began_ms = deps.now_ms();
    const elapsed = (): number => Math.ceil(deps.now_ms() - began_ms);
    let checks = await once(0);
    while (checks.some(({ is_pending }) => is_pending) && elapsed() < timeout_ms && !signal.aborted) {
      await sleep(deps, pause_ms);
      checks = await once(elapsed());
    }
    return checks;
  }
  return {
    checkHere: (questions) =>
      repeat(
        local_timeout_ms,
        async (max_age_ms) => (await deps.checkStandbys?.(questions, max_age_ms)) ?? [],
      ),
    checkThere: (site, instances) =>
      repeat(
        switch_timeout_ms,
        async (max_age_ms) =>
          (await deps.ask(site, 'check', { instances, max_age_ms, verifies: mayCompare(deps.state) }, signal))
            .checks,
      ).catch((error: Error) => (hasReason(error, 'unknown-method') ? null : Promise.reject(error))),
    async warnings(site) {
      const { standbys } = await deps.ask(site, 'status', {}, signal);
      return new Map(standbys.map(({ instance, warnings }) => [instance, warnings]));
    },
  };
}
