/**
 * Explains why a guest may not start yet after a cold start, which follows when the whole cluster was down.
 * The functions have no side effects.
 */

import { meta_key } from '../keys.ts';
import type { Instance } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { instancePriority } from './start-order.ts';

type Reader = Pick<TableReader, 'get'>;

/**
 * Returns a reason to wait if the instance is replicated with another cluster (a site) that has not answered
 * yet, and otherwise null. This blocks manual starts too, because that site may have taken over the guest.
 */
export function waitForSite(state: Reader, { uuid }: Instance): string | null {
  const sites = state.get('meta', meta_key)?.cold_start?.sites;
  const site = sites && state.get('site_replicas', uuid)?.site;
  if (site === undefined || !sites?.includes(site)) return null;
  return `the cluster has just started, and waits for site ${site} to say whether the instance was promoted there (to stop waiting: skein site modify --start-wait 0 ${site})`;
}

/**
 * Returns a reason to wait if instances with a higher priority are not ready yet, and otherwise null. This
 * blocks only automatic starts.
 */
export function waitForTurn(state: Reader, instance: Instance): string | null {
  const priority = state.get('meta', meta_key)?.cold_start?.priority ?? null;
  if (priority === null || instancePriority(instance) >= priority) return null;
  return `the cluster has just started, and waits for the instances with priority ${priority} to be ready (to start this one now: skein instance startup ${instance.name})`;
}
