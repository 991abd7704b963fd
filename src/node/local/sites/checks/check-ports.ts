/**
 * How jobs ask about standbys. One call has only seconds, so it is repeated until the nodes have finished.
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
  /** Absent in tests. */
  readonly checkStandbys?:
    | ((questions: readonly StandbyQuestion[], max_age_ms: number) => Promise<StandbyCheck[]>)
    | undefined;
}

const switch_patience_ms = 180_000;
/** Somebody may be waiting for the dry run of a promotion. */
const local_patience_ms = 20_000;
const pause_ms = 500;

export function checkPorts(
  deps: CheckDeps,
  signal: AbortSignal,
): Pick<SitePorts, 'checkHere' | 'checkThere' | 'warnings'> {
  async function repeat(
    patience_ms: number,
    once: (max_age_ms: number) => Promise<StandbyCheck[]>,
  ): Promise<StandbyCheck[]> {
    const began_ms = deps.now_ms();
    const elapsed = (): number => Math.ceil(deps.now_ms() - began_ms);
    let checks = await once(0);
    while (checks.some(({ is_pending }) => is_pending) && elapsed() < patience_ms && !signal.aborted) {
      await sleep(deps, pause_ms);
      checks = await once(elapsed());
    }
    return checks;
  }
  return {
    checkHere: (questions) =>
      repeat(
        local_patience_ms,
        async (max_age_ms) => (await deps.checkStandbys?.(questions, max_age_ms)) ?? [],
      ),
    checkThere: (site, instances) =>
      repeat(
        switch_patience_ms,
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
