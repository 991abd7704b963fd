/** `skein_token`. */

import { RemoteError } from '../../cli/remote/client.ts';
import { checkRights, expandPresets } from '../../src/config/access/api-token.ts';
import { missingRight } from '../../src/config/access/grants.ts';
import type { ApiToken } from '../../src/config/model.ts';
import type { Session } from '../cluster/session.ts';
import { integer, set, text } from '../model/attributes.ts';
import type { Named, Resource } from './resource.ts';

type Token = Named & { readonly rights: readonly string[]; readonly lifetime_days: number | null };

const path = '/skein/v1/tokens';
const day_s = 86_400;
const listTokens = (session: Session): Promise<ApiToken[]> => session.request('GET', path);

export const token: Resource<Token> = {
  type: 'skein_token',
  about: 'An API token.',
  id_field: 'uuid',
  attributes: {
    id: text('The UUID.', { output: true }),
    name: text('The name of the token.', { required: true, replaces: true }),
    rights: set('Rights such as `instance:read`, or `admin`, `operator` or `read-only`.', {
      required: true,
      replaces: true,
      normalize: (right) => expandPresets([right]),
    }),
    lifetime_days: integer(
      "How long it is valid, or 0 for ever. The default is 90 days, or less if the provider's token expires earlier.",
      { unreadable: true, origin: true, replaces: true },
    ),
    expires: text('When it expires, in RFC 3339 format.', { output: true }),
    token: text('The secret. An imported token does not have it.', {
      output: true,
      sensitive: true,
      unreadable: true,
    }),
  },
  async read(session, { field, value }) {
    const row = (await listTokens(session)).find((each) => each[field] === value);
    if (!row) return null;
    return { ...row, id: row.uuid, expires: row.expires && new Date(row.expires * 1000).toISOString() };
  },
  async checkCreate({ session }, { rights, lifetime_days }) {
    const { caller } = session;
    checkRights(expandPresets(rights), Infinity);
    const missing = missingRight(
      { rights: caller.rights, is_token: true },
      { rights: expandPresets(rights), is_token: true },
    );
    if (missing) throw new Error(`the token ${caller.name} lacks ${missing}, so it cannot grant it`);
    const own_end_s =
      (await listTokens(session)).find(({ name }) => name === caller.name)?.expires ?? Infinity;
    if (lifetime_days !== null && session.opened_s + (lifetime_days || Infinity) * day_s > own_end_s)
      throw new Error(`the token ${caller.name} cannot create a token that outlives it; lower lifetime_days`);
  },
  async create({ session }, { name, rights, lifetime_days }) {
    const lifetime = lifetime_days === null ? {} : { expires_s: lifetime_days * day_s || null };
    const made = await session.request<{ token: string }>('POST', path, { name, rights, ...lifetime });
    return { token: made.token };
  },
  checkUpdate: async () => undefined,
  update: async () => undefined,
  async checkRemove({ session }, { name }) {
    if (name === session.caller.name)
      throw new Error(`the provider is using the token ${name}, so it cannot revoke it`);
  },
  async remove({ session }, { name }) {
    await session.request('DELETE', `${path}/${name}`).catch((error: unknown) => {
      // An earlier attempt, whose answer was lost, has removed it.
      if (!(error instanceof RemoteError && error.status === 404)) throw error;
    });
  },
};
