/**
 * Commands on join tokens and API tokens. The state holds the hash of a token's secret, never the secret.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { checkLevel } from '../levels.ts';
import { beginLifetime, countsLifetimes, lifetimeKey } from '../lifetimes/lifetime.ts';
import { limits } from '../limits.ts';
import { needConfirmedOff } from '../nodes/apply-reinstall.ts';
import { joinSettings } from '../nodes/node-schemas.ts';
import { needProject } from '../projects/lookup.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { checkRights } from './api-token.ts';
import { mayExist } from './ownership.ts';
import type { ApiToken } from './tables.ts';
import * as schemas from './token-schemas.ts';

const max_tokens_of_project = 20;
/** The remaining entries of the token table are reserved for the administrators of the cluster. */
const max_tokens_of_all_projects = 800;

function addApiToken(draft: Draft, token: ApiToken, time: number): void {
  if (draft.get('api_tokens', token.name) !== undefined)
    refuse('exists', `API token ${token.name} already exists`);
  draft.checkLimit('api_tokens');
  // Below feature level 4 there are no single sign-on users, so this also refuses every token that has such a
  // user as its `owner`.
  if (!mayExist(draft, token)) refuse('denied', 'the creator of the token no longer has its rights');
  draft.put('api_tokens', token.name, token);
  if (token.expires !== null) beginLifetime(draft, lifetimeKey('api-token', token.name), time, token.expires);
}

export const token_commands = {
  /**
   * Adds a join token. Below feature level 5, this command also deletes the tokens that expired more than a
   * day ago. From level 5 on, the command `lifetimes-count` deletes them.
   */
  'token-add': command({
    level: 1,
    fields: {
      id: is.id,
      secret_hash: is.secretHash,
      expires: is.time,
      group: is.id,
      master_capable: z.boolean(),
      vm_capable: z.boolean(),
      node: z.exactOptional(joinSettings),
      replaces: z.exactOptional(is.id),
    },
    apply(draft, command): void {
      draft.cluster();
      draft.group(command.group);
      if (command.replaces !== undefined) {
        checkLevel('a reinstalled host in its former place', draft.cluster().feature_level);
        needConfirmedOff(draft.node(command.replaces));
      }
      if (draft.get('tokens', command.id) !== undefined)
        refuse('exists', `join token ${command.id} already exists`);
      if (command.expires <= command.time) {
        refuse('invalid', `expires is ${command.expires}: expected a time after now (${command.time})`);
      }
      const forgotten_before = command.time - limits.token_memory_s;
      for (const token of [...draft.values('tokens')]) {
        if (token.expires < forgotten_before && !countsLifetimes(draft)) draft.delete('tokens', token.id);
      }
      if (draft.count('tokens') >= limits.tokens) {
        refuse('full', `the limit of ${limits.tokens} join tokens is reached; revoke some first`);
      }
      const { type: _type, time: _time, ...token } = command;
      draft.put('tokens', command.id, { ...token, used_by: '' });
      beginLifetime(draft, lifetimeKey('join-token', command.id), command.time, command.expires);
    },
  }),
  /** Revokes a join token. If a host has already used the token, that host can no longer retry its join. */
  'token-revoke': command({
    level: 1,
    fields: { id: is.id },
    apply(draft, command): void {
      draft.cluster();
      if (draft.get('tokens', command.id) === undefined)
        refuse('not-found', `there is no join token ${command.id}`);
      draft.delete('tokens', command.id);
    },
  }),
  'api-token-add': command({
    level: 2,
    fields: { token: schemas.apiToken, owner: z.exactOptional(is.secretHash) },
    apply(draft, { token, owner, time }): void {
      checkRights(token.rights, draft.cluster().feature_level);
      addApiToken(draft, owner ? { ...token, owner } : token, time);
    },
  }),
  'project-token-add': command({
    level: 4,
    fields: {
      token: schemas.projectToken,
      owner: z.exactOptional(is.secretHash),
      maker: z.exactOptional(is.name),
    },
    apply(draft, { token, owner, maker, time }): void {
      needProject(draft, token.project);
      addApiToken(draft, { ...token, rights: [], ...(owner && { owner }), ...(maker && { maker }) }, time);
      const all = [...draft.values('api_tokens')].filter(({ project }) => project !== undefined);
      if (all.filter(({ project }) => project === token.project).length > max_tokens_of_project)
        refuse('full', `a project can have at most ${max_tokens_of_project} tokens; remove some first`);
      if (all.length > max_tokens_of_all_projects)
        refuse('full', `all projects together can have at most ${max_tokens_of_all_projects} tokens`);
    },
  }),
  'api-token-remove': command({
    level: 2,
    fields: { name: is.id },
    apply(draft, { name }): void {
      if (draft.get('api_tokens', name) === undefined)
        refuse('not-found', `there is no API token ${shown(name)}`);
      draft.delete('api_tokens', name);
    },
  }),
};
