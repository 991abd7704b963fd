/** Builds the actions for join tokens. */
import { type Action, positional } from '../actions/action.ts';

export const join_tokens_url = '/skein/v1/join-tokens';

export interface JoinOptions {
  /** Empty for the first group. */
  readonly group: string;
  readonly master_capable: boolean;
  readonly vm_capable: boolean;
}

/** @param name empty for the name of the host */
export function addNode(name: string, hours: number, { group, ...roles }: JoinOptions): Action {
  const options = [
    ...(group ? ['-g', group] : []),
    ...(roles.master_capable ? [] : ['--master-capable', 'no']),
    ...(roles.vm_capable ? [] : ['--vm-capable', 'no']),
  ];
  return {
    title: 'Create a join token for a new node',
    verb: 'Create join token',
    jobs: [],
    text: 'You get a command to run on the new host. Whoever has that command can add one host, which then has full control of the cluster.',
    commands: [['node', 'add', ...options, '--expires', `${hours}h`, ...(name ? positional(name) : [])]],
    requests: [
      {
        method: 'POST',
        url: join_tokens_url,
        body: { ...roles, ...(group && { group }), expires_s: hours * 3600 },
      },
    ],
  };
}

export function revokeJoinToken(id: string): Action {
  return {
    title: 'Revoke the join token',
    verb: 'Revoke',
    jobs: [],
    text: 'No host can join with this token afterwards.',
    commands: [['node', 'revoke-token', id]],
    requests: [{ method: 'DELETE', url: `${join_tokens_url}/${id}` }],
  };
}
