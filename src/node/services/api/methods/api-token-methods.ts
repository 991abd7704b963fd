/** API methods for the tokens of the remote API. */
import * as z from 'zod';
import { expandPresets } from '../../../../config/access/api-token.ts';
import type { Command } from '../../../../config/commands.ts';
import type { ApiToken } from '../../../../config/model.ts';
import { role } from '../../../../config/projects/project-schemas.ts';
import { ApiFailure, toApiError } from '../../../base/api/api-server.ts';
import { HttpError } from '../../../base/api/http-error.ts';
import { propose } from '../../../base/api/member-calls.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Member } from '../../../base/member-types.ts';
import { addsToken, listsTokens, removesToken } from '../../access/administration.ts';
import { makeToken } from '../../access/tokens.ts';

export type TokenRow = Omit<ApiToken, 'secret_hash'>;
export type NewToken = TokenRow & { readonly token: string };

const default_lifetime_s = 90 * 86_400;

const new_token = z.object({
  name: z.string(),
  rights: z.array(z.string()).default([]),
  project: z.string().optional(),
  role: role.optional(),
  /** The token's lifetime. Null means that it never expires. */
  expires_s: z
    .int()
    .min(1)
    .max(3650 * 86_400)
    .nullish(),
  /** When the caller's own token expires, or null if it does not. The new token must not expire later. */
  not_after: z.number().nullable().default(null),
  /**
   * The external (LDAP or OpenID Connect) user who is the caller, or who created the caller's token. The new
   * token works only while the identity provider still confirms that user.
   */
  owner: z.string().optional(),
  /**
   * The local user whose role in the project entitles the caller to create this token. The new token depends
   * on that user keeping the role.
   */
  maker: z.string().optional(),
  /** A call that is repeated with the same ID returns the same token. */
  request_id: z.string().optional(),
});
type Wanted = z.output<typeof new_token>;

function rowOf({ name, uuid, rights, expires, project, role }: ApiToken): TokenRow {
  return { name, uuid, rights, expires, ...(project && role && { project, role }) };
}

function scopeOf({ rights, project, role }: Wanted): Pick<ApiToken, 'rights' | 'project' | 'role'> {
  if (rights.length > 0 && project === undefined && role === undefined)
    return { rights: expandPresets(rights) };
  if (rights.length === 0 && project && role) return { rights, project, role };
  throw new ApiFailure(
    'invalid',
    'a token needs either rights, or a project and a role',
    'skein token add --help',
  );
}

function commandFor(
  { rights, project, role, ...token }: ApiToken,
  { owner, maker }: Wanted,
  time: number,
): Command {
  const common = { time, ...(owner && { owner }) };
  return project && role
    ? { type: 'project-token-add', ...common, token: { ...token, project, role }, ...(maker && { maker }) }
    : { type: 'api-token-add', ...common, token: { ...token, rights } };
}

function expiryOf({ expires_s, not_after }: Wanted, now_s: number): number | null {
  if (expires_s === undefined) return Math.min(now_s + default_lifetime_s, not_after ?? Infinity);
  const expires = expires_s === null ? null : now_s + expires_s;
  if (not_after === null || (expires !== null && expires <= not_after)) return expires;
  const end = new Date(not_after * 1000).toISOString();
  throw new HttpError(
    403,
    `Forbidden: the new token must expire by ${end}, when the token that creates it expires`,
  );
}

/**
 * Derives the secret of a new token from the request. The secret is never stored, but any node can compute it
 * again for a repeated request. It also depends on the token's UUID, so that a repeated request cannot bring
 * back a revoked secret.
 */
async function secretFor(
  member: Member,
  { name, request_id }: Wanted,
  uuid: string,
): Promise<ReturnType<typeof makeToken>> {
  if (request_id === undefined) return makeToken(name, member.env);
  const bytes = await member.deriveSecret(`API token ${uuid} ${request_id}`).catch((error: Error) => {
    throw new ApiFailure('unavailable', error.message);
  });
  return makeToken(name, { secret: () => bytes });
}

/** Returns null unless an earlier attempt of the same request has created the token. */
async function findRepeated(member: Member, wanted: Wanted): Promise<NewToken | null> {
  await readState(member, false);
  const stored = member.state.get('api_tokens', wanted.name);
  if (!stored) return null;
  const { text, secret_hash } = await secretFor(member, wanted, stored.uuid);
  return secret_hash === stored.secret_hash ? { ...rowOf(stored), token: text } : null;
}

async function addToken(member: Member, wanted: Wanted): Promise<NewToken> {
  const [time, uuid] = [member.env.wall_s(), member.env.uuid()];
  const row = {
    name: wanted.name,
    uuid,
    ...scopeOf(wanted),
    expires: expiryOf(wanted, time),
  };
  const { text, secret_hash } = await secretFor(member, wanted, uuid);
  try {
    await propose(member, commandFor({ ...row, secret_hash }, wanted, time));
    return { ...row, token: text };
  } catch (error) {
    const repeated = toApiError(error).code === 'exists' && (await findRepeated(member, wanted));
    if (repeated) return repeated;
    throw error;
  }
}

export const api_token_methods = {
  /** Creates a token. `rights` may contain the names of presets, which are predefined sets of rights. */
  'api-token.add': clusterMethod({ params: new_token, access: addsToken, run: addToken }),
  'api-token.list': clusterMethod({
    params: z.object({ projects: z.array(z.string()).optional() }),
    access: listsTokens,
    async run(member, { projects }): Promise<{ tokens: readonly TokenRow[] }> {
      await readState(member, false);
      const tokens = member.state
        .list('api_tokens')
        .filter(({ project = '' }) => projects?.includes(project) ?? true);
      return { tokens: tokens.map(rowOf) };
    },
  }),
  'api-token.remove': clusterMethod({
    params: z.object({ name: z.string() }),
    access: removesToken,
    async run(member, { name }) {
      await propose(member, { type: 'api-token-remove', time: member.env.wall_s(), name });
      return null;
    },
  }),
};
