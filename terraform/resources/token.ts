/** The Terraform resource `skein_token`. */

import { checkRights, expandPresets } from '../../src/config/access/api-token.ts';
import { missingRight } from '../../src/config/access/grants.ts';
import type { ApiToken } from '../../src/config/model.ts';
import { role as role_schema } from '../../src/config/projects/project-schemas.ts';
import { deleteOnce, ownProject, type Session } from '../cluster/session.ts';
import { integer, set, text } from '../model/attributes.ts';
import { owner } from './ownership.ts';
import type { Named, Resource } from './resource.ts';

type Token = Named & { readonly rights: readonly string[]; readonly lifetime_days: number | null };

const path = '/skein/v1/tokens';
const day_s = 86_400;
const listTokens = (session: Session): Promise<ApiToken[]> => session.request('GET', path);

/** @throws Error unless the token has either rights, or a project and a role */
function accessOf(session: Session, { rights, role, project = ownProject(session) }: Token): object {
  if (rights.length > 0 && !project && !role) return { rights };
  if (rights.length === 0 && project && role_schema.safeParse(role).success) return { project, role };
  throw new Error('a token needs either rights, or a project and the role viewer, operator or admin');
}

export const token: Resource<Token> = {
  type: 'skein_token',
  about: 'An API token.',
  id_field: 'uuid',
  attributes: {
    id: text('The UUID.', { output: true }),
    name: text('The name of the token.', { required: true, replaces: true }),
    rights: set('Rights such as `instance:read`, or `admin`, `operator` or `read-only`.', {
      default: [],
      refers: ['instance', 'network'],
      replaces: true,
      normalize: (right) => expandPresets([right]),
    }),
    project: owner,
    role: text('Its role in the project, instead of `rights`: `viewer`, `operator` or `admin`.', {
      replaces: true,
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
    return {
      ...row,
      project: row.project ?? '',
      id: row.uuid,
      expires: row.expires && new Date(row.expires * 1000).toISOString(),
    };
  },
  async checkCreate({ session }, wanted) {
    const { rights, lifetime_days } = wanted;
    const { caller } = session;
    if ('rights' in accessOf(session, wanted)) checkRights(expandPresets(rights), Infinity);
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
  async create({ session }, wanted) {
    const { name, lifetime_days } = wanted;
    const lifetime = lifetime_days === null ? {} : { expires_s: lifetime_days * day_s || null };
    const made = await session.request<{ token: string }>('POST', path, {
      name,
      ...accessOf(session, wanted),
      ...lifetime,
    });
    return { token: made.token };
  },
  checkUpdate: async () => undefined,
  update: async () => undefined,
  async checkRemove({ session }, { name }) {
    if (name === session.caller.name)
      throw new Error(`the provider is using the token ${name}, so it cannot revoke it`);
  },
  remove: ({ session }, { name }) => deleteOnce(session, `${path}/${name}`),
};
