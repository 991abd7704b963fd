/**
 * Collects the report of resources and guests that a host sends with its lease renewals. Only one collection
 * runs at a time.
 */

import { sameData } from '../../../config/store/canonical.ts';
import type { Env } from '../../../runtime/env.ts';
import type { LeaseRenewal } from '../ha/ha-types.ts';

export interface HostReportDeps {
  readonly env: Env;
  applied(): number;
  /**
   * @param thorough If false, values that change slowly, such as free memory, may be reused from an earlier
   * collection.
   */
  facts(thorough: boolean): Promise<LeaseRenewal['live']>;
}

export interface HostReport {
  /** Null until a collection has succeeded. It stays the same object while its contents are the same. */
  last(): LeaseRenewal['live'] | null;
  /** The Raft index that this node had applied when it began to collect the last report. */
  index(): number;
  /**
   * Updates the report, unless that takes too long, as it does on storage that hangs. A host that can renew
   * its lease must not lose its guests to a slow report.
   */
  refresh(timeout_ms: number): Promise<void>;
  makeNextThorough(): void;
}

/** One in this many collections measures everything again. So does the first one after `makeNextThorough`. */
const thorough_every = 10;
/** The share of free space below which storage counts as full. */
const full_below = 0.05;

/** Such storage is measured for every report, so that alerts learn at once when it has room again. */
function hasFullStorage(facts: LeaseRenewal['live']): boolean {
  return [facts, ...Object.values(facts.pools ?? {})].some(
    ({ total_disk_mib, free_disk_mib }) => free_disk_mib < total_disk_mib * full_below,
  );
}

export function createHostReport(deps: HostReportDeps): HostReport {
  const { env } = deps;
  let last_facts: LeaseRenewal['live'] | null = null;
  let report_index = 0;
  let collecting: Promise<void> | null = null;
  let queued: Promise<void> | null = null;
  let quick_collections_left = 0;

  function collect(): Promise<void> {
    const thorough = quick_collections_left === 0 || (last_facts !== null && hasFullStorage(last_facts));
    quick_collections_left = thorough ? thorough_every - 1 : quick_collections_left - 1;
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

  /**
   * Resolves after a collection that begins after this call, because one in progress may have missed the
   * latest change.
   */
  function collectAgain(): Promise<void> {
    if (collecting === null) {
      collecting = collect().finally(() => {
        collecting = null;
      });
      return collecting;
    }
    queued ??= collecting.then(() => {
      queued = null;
      return collectAgain();
    });
    return queued;
  }

  async function refresh(timeout_ms: number): Promise<void> {
    let stopWaiting: () => void = () => undefined;
    const timeout = new Promise<void>((resolve) => {
      stopWaiting = env.after(timeout_ms, resolve);
    });
    await Promise.race([collectAgain(), timeout]);
    stopWaiting();
  }

  return {
    last: () => last_facts,
    index: () => report_index,
    refresh,
    makeNextThorough() {
      quick_collections_left = 0;
    },
  };
}
