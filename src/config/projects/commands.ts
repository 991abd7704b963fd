/** Commands on projects. */

import * as z from 'zod';
import { because, invalidParameter } from '../../errors/error-info.ts';
import { enforceRoles } from '../access/ownership.ts';
import { needDevicePool } from '../devices/commands.ts';
import { deviceGrants } from '../devices/device-schemas.ts';
import * as is from '../field-schemas.ts';
import { opAt } from '../jobs/job-schemas.ts';
import { checkLevel } from '../levels.ts';
import { refuseReserved } from '../sites/site-target.ts';
import { configuredPools } from '../storage/pools.ts';
import { command, type Obstacle } from '../store/declare-command.ts';
import { born, type Draft, touched } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { type BackupLimits, changedBackupLimits, default_backup_limits } from './backup-limits.ts';
import { checkBoundaries } from './boundaries.ts';
import { instance_project } from './instance-project.ts';
import { needProject, parseMember } from './lookup.ts';
import * as schemas from './project-schemas.ts';
import { addHold, holdQuota } from './quota.ts';
import { running_size_release } from './running-size.ts';
import type { Project } from './tables.ts';
import { no_usage } from './usage.ts';

const { description, quota, networks, groups, backup_targets } = schemas.project.shape;

export const commands = {
  'project-add': command({
    level: 4,
    fields: { project: schemas.project },
    apply(draft, { project, time }): void {
      if (draft.get('projects', project.name) !== undefined)
        refuse('exists', `project ${project.name} already exists`);
      if (draft.cluster().require_authentication !== true)
        refuse(
          'invalid',
          'a project cannot be created while anyone may read the cluster without logging in; run skein cluster modify --require-authentication yes',
        );
      draft.checkLimit('projects');
      for (const { member } of project.grants) needMember(draft, member);
      put(draft, { ...project, ...born({ time }, project.uuid) });
    },
  }),
  /**
   * Replaces the fields of a project that are listed in `changes`. A quota may be set below the current
   * usage.
   */
  'project-set': command({
    level: 4,
    fields: {
      name: is.name,
      changes: z.strictObject(
        is.optional({
          description,
          quota,
          networks,
          groups,
          backup_targets,
          backup_limits: schemas.backupLimits,
          pools: schemas.poolGrants,
          device_pools: deviceGrants,
        }),
      ),
    },
    apply(draft, { name, changes, time }): void {
      put(draft, touched({ ...needProject(draft, name), ...changes }, time));
    },
  }),
  /** Sets the role that a user or a group of users has in the project. Null revokes it. */
  'project-grant': command({
    level: 4,
    fields: { name: is.name, member: schemas.grant.shape.member, role: z.nullable(schemas.role) },
    apply(draft, { name, member, role, time }): void {
      const project = needProject(draft, name);
      const grants = project.grants.filter((grant) => grant.member !== member);
      if (role !== null) {
        needMember(draft, member);
        if (grants.length >= schemas.max_grants)
          refuse('full', `project ${name} has reached the limit of ${schemas.max_grants} members`);
        grants.push({ member, role });
      } else if (grants.length === project.grants.length)
        refuse('not-found', `${shown(member)} has no role in project ${name}`);
      draft.put('projects', name, touched({ ...project, grants }, time));
      enforceRoles(draft);
    },
  }),
  'project-remove': command({
    level: 4,
    fields: { name: is.name },
    apply(draft, { name }): void {
      needProject(draft, name);
      const owned = ownedBy(draft, name);
      const more = owned.length > 5 ? ` and ${owned.length - 5} more` : '';
      if (owned.length > 0)
        refuse('in-use', `project ${name} still owns ${owned.slice(0, 5).join(', ')}${more}`);
      draft.delete('projects', name);
      enforceRoles(draft);
    },
  }),
  'running-size-release': running_size_release,
  'instance-project': instance_project,
  /**
   * Reserves the quota that `commands` will need, until the opcode commits them or ends. It is refused if
   * those commands would be refused.
   */
  'quota-hold': command({
    level: 4,
    fields: { ...opAt, commands: is.innerCommands },
    apply(draft, { job, op, commands: planned }, { applyAll }): void {
      const trial = draft.copy();
      applyAll(planned, trial);
      checkBoundaries({ before: draft, after: trial });
      holdQuota(draft, trial, { job, op });
    },
  }),
  /**
   * Reserves MiB in storage pools until the opcode ends. A job that copies disks to other pools needs this,
   * because the command that switches to the copies is never refused for a quota.
   */
  'pool-quota-hold': command({
    level: 6,
    fields: { ...opAt, project: is.name, pools: z.record(is.name, is.ordinal) },
    apply(draft, { job, op, project, pools }): void {
      addHold(draft, needProject(draft, project), { job, op }, no_usage, new Map(Object.entries(pools)));
    },
  }),
};

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  for (const { name, pools } of level < 6 ? draft.values('projects') : [])
    if (pools) yield [15, `grants of storage pools; revoke those of project ${name} first`];
  if (level >= 5) return;
  for (const { name, project } of draft.values('backup_schedules'))
    if (project !== undefined) yield [15, `backup schedules of projects; remove ${name} first`];
  for (const { name, backup_limits } of draft.values('projects'))
    if (backup_limits) yield [15, `limits on backups; restore their defaults in project ${name} first`];
}

/**
 * Checks a project's backup limits, and returns the field to store. The default limits are not stored, so
 * that they do not prevent lowering the feature level.
 */
function storedLimits(draft: Draft, backup_limits: BackupLimits): Pick<Project, 'backup_limits'> {
  checkLevel('a limit on the backups of a project', draft.cluster().feature_level);
  const { min_keep, max_keep } = backup_limits;
  if (min_keep > max_keep)
    refuse('invalid', `min_keep is ${min_keep}: expected at most max_keep, which is ${max_keep}`);
  return Object.keys(changedBackupLimits(default_backup_limits, backup_limits)).length > 0
    ? { backup_limits }
    : {};
}

function put(draft: Draft, { backup_limits, pools, device_pools, ...project }: Project): void {
  if (device_pools) checkLevel('passing a device through', draft.cluster().feature_level);
  for (const name of Object.keys(device_pools ?? {})) needDevicePool(draft, name);
  if (pools) checkLevel('granting a storage pool to a project', draft.cluster().feature_level);
  for (const name of Object.keys(pools ?? {}))
    if (!configuredPools(draft.cluster()).some((pool) => pool.name === name))
      refuse('not-found', `there is no storage pool ${shown(name)}`);
  for (const uuid of project.networks) draft.network(uuid);
  for (const uuid of project.groups ?? []) draft.group(uuid);
  for (const name of project.backup_targets)
    if (draft.get('backup_targets', name) === undefined)
      refuse('not-found', `there is no backup target ${shown(name)}`);
  for (const name of project.backup_targets) refuseReserved(draft, name);
  draft.put('projects', project.name, {
    ...project,
    ...(pools && Object.keys(pools).length > 0 && { pools }),
    ...(device_pools && Object.keys(device_pools).length > 0 && { device_pools }),
    ...(backup_limits && storedLimits(draft, backup_limits)),
  });
}

function needMember(draft: Draft, member: string): void {
  const parsed = parseMember(member);
  if (parsed === null)
    refuse(
      'invalid',
      `invalid member ${shown(member)}: expected user:NAME or group:REALM:NAME`,
      invalidParameter('member'),
    );
  if (parsed.kind === 'user' && draft.get('users', parsed.name) === undefined)
    refuse(
      'not-found',
      `there is no user ${shown(parsed.name)}`,
      because('not-found', { kind: 'user', name: parsed.name }),
    );
  if (parsed.kind === 'group' && draft.get('realms', parsed.realm) === undefined)
    refuse(
      'not-found',
      `there is no realm ${shown(parsed.realm)}`,
      because('not-found', { kind: 'realm', name: parsed.realm }),
    );
}

function ownedBy(draft: Draft, project: string): readonly string[] {
  const named = (kind: string, objects: Iterable<{ name: string; project?: string }>): string[] =>
    [...objects].filter((each) => each.project === project).map(({ name }) => `${kind} ${name}`);
  return [
    ...named('instance', draft.find('instances', `project ${project}`)),
    ...draft.find('disks', `project ${project}`).map(({ name, uuid }) => `disk ${name ?? uuid}`),
    ...named('image', draft.values('images')),
    ...named('security group', draft.values('security_groups')),
    ...named('backup schedule', draft.values('backup_schedules')),
    ...named('token', draft.values('api_tokens')),
  ];
}
