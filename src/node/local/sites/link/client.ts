/** Makes the calls that protocol.ts defines to paired clusters (sites). */

import type { StateView } from '../../../../config/api.ts';
import { isPaired, type Site } from '../../../../config/sites/site.ts';
import { CallRefused, type SiteLinkDriver } from '../../../../drivers/site-link/types.ts';
import { infoOf, withInfo } from '../../../../errors/error-info.ts';
import type { Env } from '../../../../runtime/env.ts';
import { sleep } from '../../../../runtime/sleep.ts';
import { unlessAborted } from '../../../../runtime/unless-aborted.ts';
import { oneLine } from '../../../../text/escape.ts';
import type { Drivers } from '../../../base/host/drivers.ts';
import { type AskSite, type SiteCall, site_calls } from '../protocol.ts';
import { createPacer, type Pacer } from './bandwidth.ts';
import { Route } from './route.ts';

export const call_timeout_ms = 20_000;
/**
 * The timeout for calls that transfer files. Such a call may be queued behind many others on a slow link. A
 * broken link is detected much sooner by other means.
 */
const bulk_timeout_ms = 300_000;

export interface SiteClient {
  readonly ask: AskSite;
  /** Call it whenever Raft log entries were applied. */
  wake(): void;
  stop(): void;
}

export interface SiteClientDeps {
  readonly env: Pick<Env, 'after' | 'now_ms'>;
  readonly state: StateView;
  readonly drivers: Pick<Drivers, 'site_link'>;
  unseal(sealed: string): string;
}

/**
 * The connections to one site. File transfers have their own connection (`bulk`), so that they do not delay
 * the other calls.
 */
interface Link {
  readonly site: Site;
  readonly control: Route;
  readonly bulk: Route;
  readonly pace: Pacer;
}

export function linkDriver({ site_link }: Pick<Drivers, 'site_link'>): SiteLinkDriver {
  if (site_link === undefined) throw new Error('this node cannot reach other sites');
  return site_link;
}

export const isBulk = (call: SiteCall): boolean => 'bulk' in site_calls[call];

function usableSite(state: StateView, name: string): Site {
  const site = state.get('sites', name);
  if (site === undefined) throw new Error(`there is no site ${name}`);
  if (!isPaired(site)) throw new Error(`site ${name} has not joined yet`);
  if (site.paused)
    throw new Error(`the link to site ${name} is paused; run skein site modify ${name} --resume`);
  return site;
}

/**
 * Wraps an error of a call to another site. The message is sanitized and shortened, because it may come from
 * that site.
 */
export function linkError(site: string, error: Error): Error {
  const text = oneLine(error.message).slice(0, 800);
  if (!(error instanceof CallRefused)) return new Error(`cannot reach site ${site}: ${text}`);
  return withInfo(new CallRefused(`site ${site} answered: ${text}`), infoOf(error));
}

export function createSiteClient({ env, state, drivers, unseal }: SiteClientDeps): SiteClient {
  const links = new Map<string, Link>();
  let is_stopped = false;

  function closeOutdated(): void {
    for (const [name, { site, control, bulk }] of links) {
      const now = state.get('sites', name);
      if (
        !is_stopped &&
        now?.key === site.key &&
        !now.paused &&
        now.addresses.join() === site.addresses.join()
      )
        continue;
      control.close();
      bulk.close();
      links.delete(name);
    }
  }

  function linkTo(site: Site): Link {
    if (is_stopped) throw new Error('the agent is stopping');
    closeOutdated();
    const known = links.get(site.name);
    if (known) return known;
    const key = { secret: unseal(site.key), server: site.cluster_uuid! };
    const deps = { env, key, driver: linkDriver(drivers), addresses: site.addresses };
    const link = { site, control: new Route(deps), bulk: new Route(deps), pace: createPacer(state) };
    links.set(site.name, link);
    return link;
  }

  async function send(name: string, call: SiteCall, params: unknown, signal?: AbortSignal): Promise<unknown> {
    signal?.throwIfAborted();
    const site = usableSite(state, name);
    const { control, bulk, pace } = linkTo(site);
    const wait_ms = pace(site, (params as { bytes?: Uint8Array } | null)?.bytes?.length ?? 0, env.now_ms());
    if (wait_ms > 0) await sleep(env, wait_ms);
    const [route, timeout_ms] = isBulk(call) ? [bulk, bulk_timeout_ms] : [control, call_timeout_ms];
    const answer = await route.call(call, params, timeout_ms, signal).catch((error: Error) => {
      usableSite(state, name);
      throw linkError(name, error);
    });
    const parsed = site_calls[call].result.safeParse(answer);
    if (!parsed.success) throw new Error(`site ${name} gave an invalid answer to the call ${call}`);
    return parsed.data;
  }

  return {
    ask: ((site, call, params, signal) => unlessAborted(send(site, call, params, signal), signal)) as AskSite,
    wake: closeOutdated,
    stop() {
      is_stopped = true;
      closeOutdated();
    },
  };
}
