/** Why a guest waits after the whole cluster was down. Pure. */

import { meta_key } from '../keys.ts';
import type { Instance } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { instancePriority } from './start-order.ts';

type Reader = Pick<TableReader, 'get'>;

/** It holds back every start, because the guest may be running at the other site. */
export function waitForSite(state: Reader, { uuid }: Instance): string | null {
  const sites = state.get('meta', meta_key)?.cold_start?.sites;
  const site = sites && state.get('site_replicas', uuid)?.site;
  if (site === undefined || !sites?.includes(site)) return null;
  return `the cluster has just started, and waits for site ${site} to say whether the instance was promoted there (to stop waiting: skein site modify --start-wait 0 ${site})`;
}

/** It holds back only automatic starts. */
export function waitForTurn(state: Reader, instance: Instance): string | null {
  const priority = state.get('meta', meta_key)?.cold_start?.priority ?? null;
  if (priority === null || instancePriority(instance) >= priority) return null;
  return `the cluster has just started, and waits for the instances with priority ${priority} to be ready (to start this one now: skein instance startup ${instance.name})`;
}
