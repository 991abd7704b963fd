/**
 * Decides which paired cluster (site) a call comes from and whether the call is allowed, and passes it to its
 * handler.
 */

import type * as z from 'zod';
import { cluster_key } from '../../../../config/keys.ts';
import { isPaired, type Site } from '../../../../config/sites/site.ts';
import type { LinkKey, LinkService } from '../../../../drivers/site-link/types.ts';
import { because, withInfo } from '../../../../errors/error-info.ts';
import { parseRequest } from '../../../base/api/parse-request.ts';
import { acceptPairing, pairParams } from '../pairing/handshake.ts';
import { type SiteCall, site_calls } from '../protocol.ts';
import type { SiteHandlers, SiteWorld } from '../types.ts';
import { isBulk } from './client.ts';
import type { Unavailable } from './route.ts';

/**
 * The limit on concurrent calls from each site. File transfers are counted separately, so that a hanging
 * backup target does not keep the sites from telling each other which of them runs each instance.
 */
const max_running_calls = 64;

const busy: Unavailable = { node_unavailable: 'the node is busy' };

const isSiteCall = (name: string): name is SiteCall => Object.hasOwn(site_calls, name);

function checked<T>(schema: z.ZodType<T>, call: string, params: unknown): T {
  const parsed = parseRequest(schema, params);
  if (parsed.success) return parsed.data;
  const { path, message } = parsed.error.issues[0]!;
  throw new Error(`invalid parameters of the call ${call}: ${[...path, message].join(': ')}`);
}

export function createLinkService(world: SiteWorld, handlers: Partial<SiteHandlers>): LinkService {
  const { state, env } = world;
  const secrets = new WeakMap<Site, string>();
  const running = new Map<string, number>();

  function secretOf(site: Site): string | undefined {
    try {
      if (!secrets.has(site)) secrets.set(site, world.unseal(site.key));
    } catch (error) {
      // This error is expected on a node that has just joined, which gets the cluster's key a moment later.
      env.log('debug', 'cannot read the key of a site', { site: site.name, error: (error as Error).message });
    }
    return secrets.get(site);
  }

  function callerOf({ secret }: LinkKey): Site {
    const site = state.list('sites').find((each) => secretOf(each) === secret);
    if (site === undefined) throw new Error('the key is no longer valid');
    if (env.wall_s() > (site.token_expires ?? Infinity)) throw new Error('the token has expired');
    return site;
  }

  async function dispatch(site: Site, name: string, params: unknown): Promise<unknown> {
    if (name === 'hello') return null;
    if (!isPaired(site)) {
      if (name === 'pair') return acceptPairing(world, site, checked(pairParams, name, params));
      throw new Error('a token allows only pairing');
    }
    if (site.paused) throw new Error('the link is paused there');
    if (!isSiteCall(name) || !handlers[name])
      throw withInfo(new Error(`there is no call ${JSON.stringify(name)}`), because('unknown-method'));
    return handlers[name](world, site, checked<unknown>(site_calls[name].params, name, params) as never);
  }

  const catchUp = (): Promise<Unavailable | null> =>
    world.catchUp().then(
      () => null,
      () => ({ node_unavailable: 'the node has no contact with a leader' }),
    );

  /**
   * Waits until the request scheduler gives the call its turn. A site has the priority of an administrator,
   * so that read-only users cannot delay it.
   */
  function awaitTurn(key: LinkKey): Promise<Unavailable | null> {
    const caller = { key: `site ${callerOf(key).name}`, is_admin: true };
    return world.requests.run(caller, new AbortController().signal, async () => null).catch(() => busy);
  }

  return {
    keys() {
      const server = state.get('cluster', cluster_key)?.uuid ?? '';
      return state
        .list('sites')
        .flatMap((site) => secretOf(site) ?? [])
        .map((secret) => ({ secret, server }));
    },
    async answer(key, name, params) {
      const is_bulk = isSiteCall(name) && isBulk(name);
      const kind = `${key.secret} ${is_bulk}`;
      const count = running.get(kind) ?? 0;
      if (count >= max_running_calls) return busy;
      running.set(kind, count + 1);
      try {
        const unavailable = is_bulk ? null : ((await catchUp()) ?? (await awaitTurn(key)));
        return unavailable ?? (await dispatch(callerOf(key), name, params));
      } finally {
        running.set(kind, running.get(kind)! - 1);
      }
    },
  };
}
