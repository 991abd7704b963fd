/** Commands that build states with projects. */
import type { Command } from '../commands.ts';
import { now as time } from './fixtures.ts';
import { clusterSet } from './guest-networks.ts';

type Settings = Extract<Command, { type: 'project-set' }>['changes'];

export const require_login: Command = clusterSet({ require_authentication: true });

export const bob: Command = {
  type: 'user-add',
  time,
  user: { name: 'bob', uuid: 'user-bob', password_hash: 'hash', rights: ['job:read'], totp: null },
};

export function projectAdd(name: string, settings: Settings = {}): Command {
  const unset = { description: '', quota: {}, networks: [], groups: null, backup_targets: [], grants: [] };
  return { type: 'project-add', time, project: { uuid: `project-${name}`, name, ...unset, ...settings } };
}

export const projectSet = (name: string, changes: Settings): Command => ({
  type: 'project-set',
  time,
  name,
  changes,
});

export const assign = (uuid: string, project: string | null): Command => ({
  type: 'instance-project',
  time,
  uuid,
  project,
});
