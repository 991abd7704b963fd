/** Builds the actions for projects. */
import {
  type BackupLimits,
  backupLimitsOf,
  changedBackupLimits,
} from '../../src/config/projects/backup-limits.ts';
import type { Quota } from '../../src/config/projects/project-schemas.ts';
import { type Action, changesOf, keyValues, positional, sizeArgument } from '../actions/action.ts';
import { optionsOf } from '../backups/command-options.ts';

export const quota_resources = [
  { key: 'instances', label: 'Instances', is_size: false },
  { key: 'vcpus', label: 'vCPUs', is_size: false },
  { key: 'memory', label: 'Memory', is_size: true },
  { key: 'disk', label: 'Disk space', is_size: true },
  { key: 'addresses', label: 'Addresses', is_size: false },
] as const;

const lists = ['networks', 'groups', 'backup_targets'] as const;

export interface ProjectSettings extends Readonly<Record<(typeof lists)[number], readonly string[]>> {
  readonly name: string;
  readonly description: string;
  readonly quota: Quota;
  /** The quota of each granted pool in MiB, or null for no limit. */
  readonly pools?: Readonly<Record<string, number | null>> | null;
  /** How many devices of each granted device pool it may have, or null for no limit. */
  readonly device_pools?: Readonly<Record<string, number | null>> | null;
  readonly backup_limits?: BackupLimits | null;
}

export type GrantKind = 'pools' | 'device_pools';

export const blank_project: ProjectSettings = {
  name: '',
  description: '',
  quota: {},
  networks: [],
  groups: [],
  backup_targets: [],
};

function limitArgument(limit: number | undefined, is_size: boolean): string | number {
  if (limit === undefined) return 'none';
  return is_size && limit > 0 ? sizeArgument(limit) : limit;
}

/** Only the differences are sent, which keeps the other settings that somebody has changed meanwhile. */
function differences(before: ProjectSettings, after: ProjectSettings): { options: string[]; params: object } {
  const general = generalDifferences(before, after);
  const pools = grantDifferences('pools', before, after);
  const devices = grantDifferences('device_pools', before, after);
  const options = [...general.options, ...pools.options, ...devices.options];
  const params = { ...general.params, ...pools.params, ...devices.params };
  const backup_limits = changedBackupLimits(backupLimitsOf(before), backupLimitsOf(after));
  if (Object.keys(backup_limits).length === 0) return { options, params };
  return {
    options: [...options, '--backup-limits', keyValues(backup_limits)],
    params: { ...params, backup_limits },
  };
}

function grantDifferences(
  key: GrantKind,
  before: ProjectSettings,
  after: ProjectSettings,
): { options: string[]; params: object } {
  const changed = changesOf(before[key] ?? {}, after[key] ?? {});
  const words = Object.entries(changed).map(
    ([name, limit]) => `${name}=${limitArgument(limit ?? undefined, key === 'pools')}`,
  );
  const gone = Object.keys(before[key] ?? {}).filter((name) => !Object.hasOwn(after[key] ?? {}, name));
  const revoked = gone.length > 0 && { [`revoke_${key}`]: gone };
  return {
    options: optionsOf({ ...(words.length > 0 && { [key]: words }), ...revoked }),
    params: { ...(words.length > 0 && { [key]: changed }), ...revoked },
  };
}

function generalDifferences(
  before: ProjectSettings,
  after: ProjectSettings,
): { options: string[]; params: object } {
  const keys = (['description', ...lists] as const).filter(
    (key) => String(before[key]) !== String(after[key]),
  );
  const params = Object.fromEntries(keys.map((key) => [key, after[key]]));
  const limits = quota_resources.filter(({ key }) => before.quota[key] !== after.quota[key]);
  if (limits.length === 0) return { options: optionsOf(params), params };
  const words = limits.map(({ key, is_size }) => [key, limitArgument(after.quota[key], is_size)]);
  return {
    options: optionsOf({ ...params, quota: keyValues(Object.fromEntries(words)) }),
    params: {
      ...params,
      quota: Object.fromEntries(limits.map(({ key }) => [key, after.quota[key] ?? null])),
    },
  };
}

export function addProject(wanted: ProjectSettings): Action {
  const { options, params } = differences(blank_project, wanted);
  return {
    title: 'Add a project',
    verb: 'Add',
    commands: [['project', 'add', ...options, ...positional(wanted.name)]],
    jobs: [[{ OP_ID: 'OP_PROJECT_ADD', project_name: wanted.name, ...params }]],
  };
}

/** Returns the action that edits a project. It has no job if nothing differs. */
export function editProject(before: ProjectSettings, wanted: ProjectSettings): Action {
  const { options, params } = differences(before, wanted);
  return {
    title: `Edit ${before.name}`,
    verb: 'Save',
    text: 'A limit below the present usage stops nothing. It only prevents growth.',
    commands: [['project', 'modify', ...options, before.name]],
    jobs:
      options.length > 0 ? [[{ OP_ID: 'OP_PROJECT_SET_PARAMS', project_name: before.name, ...params }]] : [],
  };
}

export const removeProject = (project_name: string): Action => ({
  title: `Remove ${project_name}`,
  verb: 'Remove',
  text: 'This is refused while the project owns anything.',
  loses: [`The project ${project_name}, with its quota and the roles of its members`],
  commands: [['project', 'remove', project_name]],
  jobs: [[{ OP_ID: 'OP_PROJECT_REMOVE', project_name }]],
});

export const grantRole = (project_name: string, member: string, role: string): Action => ({
  title: `Grant a role in ${project_name}`,
  verb: 'Grant',
  commands: [['project', 'grant', project_name, member, role]],
  jobs: [[{ OP_ID: 'OP_PROJECT_GRANT', project_name, member, role }]],
});

export const revokeRole = (project_name: string, member: string): Action => ({
  title: `Remove ${member} from ${project_name}`,
  verb: 'Remove',
  loses: ['The tokens that depend on the role of this member'],
  commands: [['project', 'revoke', project_name, member]],
  jobs: [[{ OP_ID: 'OP_PROJECT_GRANT', project_name, member, role: 'none' }]],
});

/** @param project is empty to take the instance out of its project */
export const assignInstance = (instance_name: string, project: string): Action => ({
  title: `Change the project of ${instance_name}`,
  verb: 'Move',
  text: 'The instance keeps running, and takes its disks and snapshots along. It must fit the quota and the networks of its new project.',
  commands: [['project', 'assign', project, instance_name]],
  jobs: [[{ OP_ID: 'OP_INSTANCE_SET_PROJECT', instance_name, project }]],
});

/**
 * Makes the action turn on authentication first, because the cluster refuses to add a project while it allows
 * anonymous clients.
 */
export const requiringAuthentication = (action: Action): Action => ({
  ...action,
  commands: [['cluster', 'modify', '--require-authentication', 'yes'], ...action.commands],
  jobs: [[{ OP_ID: 'OP_CLUSTER_SET_PARAMS', require_authentication: true }, ...action.jobs.flat()]],
});
