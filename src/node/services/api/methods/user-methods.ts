/** API methods for the users of the web interface. */

import * as z from 'zod';
import { expandPresets } from '../../../../config/access/api-token.ts';
import { user as user_schema } from '../../../../config/access/user-schemas.ts';
import type { Command } from '../../../../config/commands.ts';
import { isValidNow } from '../../../../config/lifetimes/lifetime.ts';
import { invalidParameter } from '../../../../errors/error-info.ts';
import type { TotpOffer, UserRow } from '../../../base/api/api-data.ts';
import { ApiFailure, toApiError } from '../../../base/api/api-server.ts';
import { propose } from '../../../base/api/member-calls.ts';
import { clusterMethod, no_params } from '../../../base/api/method.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Member } from '../../../base/member-types.ts';
import { addsUser, administers, changesUser, removesUser } from '../../access/administration.ts';
import { hashPassword } from '../../access/passwords.ts';
import { confirmTotp, offerTotp } from '../../access/totp.ts';

const named = z.object({ name: z.string() });

/** @throws ApiFailure for a word that is neither a preset nor has the form of a right */
export function readRights(words: readonly string[]): readonly string[] {
  const rights = expandPresets(words);
  const unknown = rights.find((right) => !right.includes(':'));
  if (unknown === undefined) return rights;
  throw new ApiFailure(
    'invalid',
    `invalid right ${JSON.stringify(unknown)}: expected admin, operator, read-only or KIND:VERB,…[:NAME]`,
    '',
    invalidParameter('right'),
  );
}

async function commit(member: Member, command: Command): Promise<null> {
  try {
    await propose(member, command);
    return null;
  } catch (error) {
    const { code, message } = toApiError(error);
    throw code === 'exists' || code === 'not-found'
      ? new ApiFailure(code, message, 'skein user list')
      : error;
  }
}

export const user_methods = {
  /**
   * Adds a user. `rights` may contain the names of presets, which are predefined sets of rights such as
   * `admin`.
   */
  'user.add': clusterMethod({
    params: named.extend({ password: z.string(), rights: z.array(z.string()) }),
    access: addsUser,
    async run(member, { name, password, rights }) {
      const wrong = user_schema.shape.name.safeParse(name).error?.issues[0]?.message;
      if (wrong)
        throw new ApiFailure(
          'invalid',
          `invalid user name ${JSON.stringify(name)}: ${wrong}`,
          '',
          invalidParameter('name'),
        );
      const password_hash = await hashPassword(password);
      const user = { name, uuid: member.env.uuid(), password_hash, rights: readRights(rights), totp: null };
      return commit(member, { type: 'user-add', time: member.env.wall_s(), user });
    },
  }),
  /**
   * Changes a user. `totp` is a secret from `user.totp-offer` together with a one-time code that was computed
   * from it, or null to disable TOTP.
   */
  'user.set': clusterMethod({
    params: named.extend({
      password: z.string().optional(),
      rights: z.array(z.string()).optional(),
      totp: z.object({ secret: z.string(), code: z.string() }).nullable().optional(),
    }),
    access: changesUser,
    async run(member, { name, password, rights, totp }) {
      const changes = {
        ...(rights && { rights: readRights(rights) }),
        ...(password !== undefined && { password_hash: await hashPassword(password) }),
        ...(totp !== undefined && { totp: totp && (await confirmTotp(member, totp.secret, totp.code)) }),
      };
      return commit(member, { type: 'user-set', time: member.env.wall_s(), name, changes });
    },
  }),
  'user.remove': clusterMethod({
    params: named,
    access: removesUser,
    run: (member, { name }) => commit(member, { type: 'user-remove', time: member.env.wall_s(), name }),
  }),
  'user.list': clusterMethod({
    params: no_params,
    access: administers,
    async run(member): Promise<{ users: readonly UserRow[] }> {
      await readState(member, false);
      const open = member.state
        .list('sessions')
        .filter((session) => isValidNow(member.state, 'session', session, member.env.wall_s()));
      const sessions_of = Map.groupBy(open, ({ user }) => user);
      const users = member.state.list('users').map(({ name, uuid, rights, totp }) => ({
        name,
        uuid,
        rights,
        totp: totp !== null,
        sessions: sessions_of.get(name)?.length ?? 0,
      }));
      return { users };
    },
  }),
  'user.totp-offer': clusterMethod({
    params: named,
    access: changesUser,
    async run(member, { name }): Promise<TotpOffer> {
      await readState(member, false);
      if (!member.state.get('users', name))
        throw new ApiFailure('not-found', `there is no user ${JSON.stringify(name)}`, 'skein user list');
      return offerTotp(name, member.state, member.env);
    },
  }),
};
