/** Collects what a host reports with its renewals, one collection at a time. */

import { sameData } from '../../../config/store/canonical.ts';
import type { Env } from '../../../runtime/env.ts';
import type { LeaseRenewal } from '../ha/ha-types.ts';

export interface HostReportDeps {
  readonly env: Env;
  applied(): number;
  /** @param thorough false: what changes slowly, such as free memory, may be repeated from the last thorough look */
  facts(thorough: boolean): Promise<LeaseRenewal['live']>;
}

export interface HostReport {
  /** Null until the first collection has ended. It stays the same object while its contents are the same. */
  last(): LeaseRenewal['live'] | null;
  /** What was applied when the collection of the last report began. */
  index(): number;
  /**
   * Updates the report, unless that takes too long, as it does on storage that hangs. A host that can renew its lease
   * must not lose its guests to a slow report.
   */
  refresh(patience_ms: number): Promise<void>;
  makeNextThorough(): void;
}

/** Every so many routine renewals, and whenever the host has changed, it is looked at thoroughly. */
const thorough_every = 10;

export function createHostReport(deps: HostReportDeps): HostReport {
  const { env } = deps;
  let last_facts: LeaseRenewal['live'] | null = null;
  let report_index = 0;
  let collecting: Promise<void> | null = null;
  let queued: Promise<void> | null = null;
  let quick_looks_left = 0;

  function collect(): Promise<void> {
    const thorough = quick_looks_left === 0;
    quick_looks_left = thorough ? thorough_every - 1 : quick_looks_left - 1;
    const index = deps.applied();
    return deps
      .facts(thorough)
      .then((found) => {
        if (!sameData(found, last_facts)) last_facts = found;
        report_index = index;
      })
      .catch((error: Error) =>
        env.log('warn', 'cannot collect the status of this host', { error: error.message }),
      );
  }

  /** A look that begins after this call: one under way may have missed what has just changed. */
  function lookAgain(): Promise<void> {
    if (collecting === null) {
      collecting = collect().finally(() => {
        collecting = null;
      });
      return collecting;
    }
    queued ??= collecting.then(() => {
      queued = null;
      return lookAgain();
    });
    return queued;
  }

  async function refresh(patience_ms: number): Promise<void> {
    let stopWaiting: () => void = () => undefined;
    const patience = new Promise<void>((resolve) => {
      stopWaiting = env.after(patience_ms, resolve);
    });
    await Promise.race([lookAgain(), patience]);
    stopWaiting();
  }

  return {
    last: () => last_facts,
    index: () => report_index,
    refresh,
    makeNextThorough() {
      quick_looks_left = 0;
    },
  };
}
