/**
 * Pairs this cluster with the cluster that created a token. The new key is derived from the token and this
 * cluster's own secret key. Repeating the command can therefore finish a pairing that was interrupted after
 * the other cluster had recorded it.
 */

import type { Command } from '../../../../config/commands.ts';
import { CallRefused } from '../../../../drivers/site-link/types.ts';
import { hasReason, infoOf } from '../../../../errors/error-info.ts';
import { clusterOf } from '../../../../ops/opcodes/common/lookup.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { propose } from '../../../base/api/member-calls.ts';
import type { Member } from '../../../base/member-types.ts';
import { ownSiteAddresses } from '../link/addresses.ts';
import { call_timeout_ms, linkDriver, linkError } from '../link/client.ts';
import { Route } from '../link/route.ts';
import type { PairParams } from './handshake.ts';
import { awaitPairing, checkNewSite, completeSettings, type NewSite } from './settings.ts';
import { parseToken, type SiteToken, secretText } from './token.ts';

const new_token = 'skein site add on the other cluster, which prints a new token';

function readToken({ state }: Member, name: string, text: string): SiteToken {
  const token = parseToken(text);
  if (token === null)
    throw new ApiFailure(
      'invalid',
      'the token is incomplete or does not begin with skein-site-1:',
      new_token,
    );
  if (token.cluster_uuid === clusterOf(state).uuid)
    throw new ApiFailure(
      'invalid',
      'this cluster made the token itself',
      'the same command on the other cluster',
    );
  const paired = state.list('sites').find(({ cluster_uuid }) => cluster_uuid === token.cluster_uuid);
  if (paired && paired.name !== name)
    throw new ApiFailure(
      'exists',
      `these clusters are already paired, as site ${paired.name}`,
      'skein site list',
    );
  if (!paired && state.get('sites', name)?.cluster_uuid)
    throw new ApiFailure(
      'exists',
      `site ${name} is another cluster than the one that made the token`,
      'another name',
    );
  return token;
}

/** Returns the error, or null after a success. */
async function tryCall(
  { env, drivers }: Member,
  { secret, cluster_uuid, addresses }: SiteToken,
  call: 'hello' | 'pair',
  params: PairParams | null,
): Promise<Error | null> {
  const route = new Route({
    env,
    addresses,
    driver: linkDriver(drivers),
    key: { secret, server: cluster_uuid },
  });
  try {
    await route.call(call, params, call_timeout_ms);
    return null;
  } catch (error) {
    return error as Error;
  } finally {
    route.close();
  }
}

function failureOf(site: string, error: Error): ApiFailure {
  if (hasReason(error, 'key-refused'))
    return new ApiFailure(
      'refused',
      `site ${site} does not accept the token; it may have been used or replaced`,
      new_token,
      infoOf(error),
    );
  const next =
    error instanceof CallRefused
      ? new_token
      : 'the same command when the port is open, or with --address HOST:PORT';
  return new ApiFailure('refused', linkError(site, error).message, next);
}

export async function joinSite(
  member: Member,
  wanted: NewSite,
  text: string,
  signal: AbortSignal,
): Promise<void> {
  const { state, env } = member;
  const { name } = wanted;
  const token = readToken(member, name, text);
  checkNewSite(state, wanted);
  const { cluster_uuid } = token;
  const known = state.get('sites', name)?.addresses;
  const addresses = wanted.settings.addresses ?? (known?.length ? [...known] : token.addresses);
  const secret = secretText(await member.deriveSecret(`site link ${cluster_uuid} ${token.secret}`));
  const key = await member.seal(secret);

  /**
   * Calls the other cluster with the token's key. A failure is ignored if that cluster already accepts the
   * new key.
   */
  async function callWithToken(call: 'hello' | 'pair', params: PairParams | null): Promise<void> {
    const error = await tryCall(member, { ...token, addresses }, call, params);
    if (error && (await tryCall(member, { secret, cluster_uuid, addresses }, 'hello', null)))
      throw failureOf(name, error);
  }

  // Test the token, then set up the backup target, and only then pair. In this order a bad token leaves no
  // target behind, and a bad target does not use up the token.
  await callWithToken('hello', null);
  const settings = await completeSettings(member, wanted, signal);
  await callWithToken('pair', {
    secret,
    cluster_uuid: clusterOf(state).uuid,
    addresses: wanted.advertise ?? ownSiteAddresses(state),
  });
  const time = env.wall_s();
  const commands: Command[] = [
    ...awaitPairing(state, { time, name, key, settings, token_expires: time }),
    { type: 'site-pair', time, name, key, old_key: key, cluster_uuid, addresses },
  ];
  await propose(member, { type: 'batch', time, commands });
}
