/** API methods for the users of the web interface. Only root on a node can call them. */
import * as z from 'zod';
import { expandPresets } from '../../../config/access/api-token.ts';
import { user as user_schema } from '../../../config/access/user-schemas.ts';
import type { Command } from '../../../config/commands.ts';
import { hashPassword } from '../../access/passwords.ts';
import { confirmTotp, offerTotp } from '../../access/totp.ts';
import type { Member } from '../../member-types.ts';
import { ApiFailure, type ApiHandler, toApiError } from '../api-server.ts';
import { propose } from '../member-calls.ts';
import { methodTable, no_params } from '../method-table.ts';
import { readState } from '../read-state.ts';

const named = z.object({ name: z.string() });
const add_schema = named.extend({ password: z.string(), rights: z.array(z.string()) });
const set_schema = named.extend({
  password: z.string().optional(),
  rights: z.array(z.string()).optional(),
  totp: z.object({ secret: z.string(), code: z.string() }).nullable().optional(),
});

/** @throws ApiFailure for a word that is neither a preset nor has the form of a right */
function readRights(words: readonly string[]): readonly string[] {
  const rights = expandPresets(words);
  const unknown = rights.find((right) => !right.includes(':'));
  if (unknown === undefined) return rights;
  throw new ApiFailure(
    'invalid',
    `invalid right ${JSON.stringify(unknown)}: expected admin, operator, read-only or KIND:VERB,…[:NAME]`,
  );
}

export function userMethods(member: Member): ReadonlyMap<string, ApiHandler> {
  const { state, env } = member;
  const { methods, on } = methodTable();
  async function commit(command: Command): Promise<null> {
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

  on('user.add', add_schema, async ({ name, password, rights }) => {
    const wrong = user_schema.shape.name.safeParse(name).error?.issues[0]?.message;
    if (wrong) throw new ApiFailure('invalid', `invalid user name ${JSON.stringify(name)}: ${wrong}`);
    const password_hash = await hashPassword(password);
    const user = { name, uuid: env.uuid(), password_hash, rights: readRights(rights), totp: null };
    return commit({ type: 'user-add', time: env.wall_s(), user });
  });

  on('user.set', set_schema, async ({ name, password, rights, totp }) => {
    const changes = {
      ...(rights && { rights: readRights(rights) }),
      ...(password !== undefined && { password_hash: await hashPassword(password) }),
      ...(totp !== undefined && { totp: totp && (await confirmTotp(member, totp.secret, totp.code)) }),
    };
    return commit({ type: 'user-set', time: env.wall_s(), name, changes });
  });

  on('user.remove', named, ({ name }) => commit({ type: 'user-remove', time: env.wall_s(), name }));

  on('user.list', no_params, async () => {
    await readState(member, false);
    const open = state.list('sessions').filter(({ expires }) => expires > env.wall_s());
    const sessions_of = Map.groupBy(open, ({ user }) => user);
    const users = state.list('users').map(({ name, uuid, rights, totp }) => ({
      ...{ name, uuid, rights },
      totp: totp !== null,
      sessions: sessions_of.get(name)?.length ?? 0,
    }));
    return { users };
  });

  on('user.totp-offer', named, async ({ name }) => {
    await readState(member, false);
    if (!state.get('users', name))
      throw new ApiFailure('not-found', `there is no user ${JSON.stringify(name)}`, 'skein user list');
    return offerTotp(name, state, env);
  });

  return methods;
}
