/**
 * Builds the actions for users and API tokens. No displayed command contains a password, because `skein`
 * prompts for it.
 */
import { type Action, positional } from '../actions/action.ts';

export const users_url = '/skein/v1/users';
export const tokens_url = '/skein/v1/tokens';

export function addUser(name: string, password: string, rights: readonly string[]): Action {
  return {
    title: 'Add a user',
    verb: 'Add',
    jobs: [],
    commands: [['user', 'add', ...positional(name, ...rights)]],
    requests: [{ method: 'POST', url: users_url, body: { name, password, rights } }],
  };
}

export interface UserChanges {
  readonly rights?: readonly string[];
  readonly password?: string;
  readonly totp?: false;
}

export function changeUser(name: string, changes: UserChanges): Action {
  return {
    title: `Edit ${name}`,
    verb: 'Save',
    jobs: [],
    commands: [
      ...(changes.rights
        ? [['user', 'modify', name, ...(changes.rights.length > 0 ? changes.rights : ['none'])]]
        : []),
      ...(changes.password ? [['user', 'passwd', name]] : []),
      ...(changes.totp === false ? [['user', 'totp', '--disable', name]] : []),
    ],
    requests: [{ method: 'PUT', url: `${users_url}/${name}`, body: changes }],
  };
}

export function removeUser(name: string): Action {
  return {
    title: `Remove ${name}`,
    verb: 'Remove',
    jobs: [],
    text: 'The user is logged out at once. Tokens that they have created stay valid.',
    loses: [`The account of ${name}, with its password and rights`],
    commands: [['user', 'remove', name]],
    requests: [{ method: 'DELETE', url: `${users_url}/${name}` }],
  };
}

/** @param days null if the token never expires */
export function addToken(name: string, rights: readonly string[], days: number | null): Action {
  return {
    title: 'Create an API token',
    verb: 'Create',
    jobs: [],
    commands: [
      ['token', 'add', '--expires', days === null ? 'never' : `${days}d`, ...positional(name, ...rights)],
    ],
    requests: [{ method: 'POST', url: tokens_url, body: { name, rights, expires_s: days && days * 86_400 } }],
  };
}

export function addProjectToken(name: string, project: string, role: string, days: number | null): Action {
  const plain = addToken(name, [], days);
  return {
    ...plain,
    commands: plain.commands.map((words) => words.toSpliced(2, 0, '--project', project, '--role', role)),
    requests: [
      {
        method: 'POST',
        url: tokens_url,
        body: { name, rights: [], project, role, expires_s: days && days * 86_400 },
      },
    ],
  };
}

export function revokeToken(name: string): Action {
  return {
    title: `Revoke ${name}`,
    verb: 'Revoke',
    jobs: [],
    loses: ['Access to the cluster for every program that uses this token'],
    commands: [['token', 'remove', name]],
    requests: [{ method: 'DELETE', url: `${tokens_url}/${name}` }],
  };
}
