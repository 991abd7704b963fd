/**
 * Commands on join tokens and API tokens. The state holds the hash of a token's secret, never the secret.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import { joinSettings } from '../nodes/node-schemas.ts';
import { command } from '../store/declare-command.ts';
import { refuse, shown } from '../store/refused.ts';
import { checkRights } from './api-token.ts';
import { mayOwn } from './apply-realm.ts';
import * as schemas from './token-schemas.ts';

export const token_commands = {
  /** Forgets tokens that expired more than a day ago. */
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
    },
    apply(draft, command): void {
      draft.cluster();
      draft.group(command.group);
      if (draft.get('tokens', command.id) !== undefined)
        refuse('exists', `join token ${command.id} already exists`);
      if (command.expires <= command.time) {
        refuse('invalid', `expires is ${command.expires}: expected a time after now (${command.time})`);
      }
      const forgotten_before = command.time - limits.token_memory_s;
      for (const token of [...draft.values('tokens')]) {
        if (token.expires < forgotten_before) draft.delete('tokens', token.id);
      }
      if (draft.count('tokens') >= limits.tokens) {
        refuse('full', `the limit of ${limits.tokens} join tokens is reached; revoke some first`);
      }
      const { type: _type, time: _time, ...token } = command;
      draft.put('tokens', command.id, { ...token, used_by: '' });
    },
  }),
  /** A used token may be revoked as well: its host's retry is refused from then on. */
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
    apply(draft, { token, owner }): void {
      checkRights(token.rights, draft.cluster().feature_level);
      if (draft.get('api_tokens', token.name) !== undefined)
        refuse('exists', `API token ${token.name} already exists`);
      draft.checkLimit('api_tokens');
      // Below feature level 4 there are no users of realms, so every owner is refused.
      if (owner && !mayOwn(draft, owner, token.rights))
        refuse('denied', 'the creator of the token no longer has its rights');
      draft.put('api_tokens', token.name, owner ? { ...token, owner } : token);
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
