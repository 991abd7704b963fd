/**
 * `skein project`: manages projects, which are teams or tenants that own instances. A project has quotas, and
 * members (users and groups with a role in it).
 */

import type { Command } from 'commander';
import type { Project } from '../../../src/config/model.ts';
import { formatSize } from '../../options/sizes.ts';
import type { Row } from '../../output/fields.ts';
import { printInfo } from '../../output/info.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Register, Wrap } from '../../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { addProjectOptions, type ProjectOptions, projectParams } from './project-options.ts';

function usageLine(
  resource: string,
  used: number,
  limit: number | undefined,
  label: string = resource,
): string {
  const shown = (value: number): string =>
    resource === 'memory' || resource === 'disk' ? formatSize(value, 'h') : String(value);
  const start = `    ${label.padEnd(10)} ${shown(used)}`;
  if (limit === undefined) return `${start} (no limit)`;
  return `${start} of ${shown(limit)}${used > limit ? ' (over the limit)' : ''}`;
}

function poolLines(row: Row): readonly string[] {
  const quotas = new Map(Object.entries((row.pools ?? {}) as Record<string, number | null>));
  const usage = new Map(Object.entries((row.pool_usage ?? {}) as Record<string, number>));
  const usable = (row.usable_pools ?? []) as readonly string[];
  const lines = [...new Set([...usable, ...usage.keys()])].map((name) => {
    const used = usage.get(name) ?? 0;
    if (usable.includes(name)) return usageLine('disk', used, quotas.get(name) ?? undefined, name.padEnd(18));
    return `    ${name.padEnd(18)} ${formatSize(used, 'h')} (not granted)`;
  });
  return lines.length === 0 ? [] : ['  Storage pools:', ...lines];
}

function deviceLines(row: Row): readonly string[] {
  const quotas = new Map(Object.entries((row.device_pools ?? {}) as Record<string, number | null>));
  const usage = new Map(Object.entries((row.device_usage ?? {}) as Record<string, number>));
  const lines = [...new Set([...quotas.keys(), ...usage.keys()])].map((name) =>
    quotas.has(name)
      ? usageLine('devices', usage.get(name) ?? 0, quotas.get(name) ?? undefined, name.padEnd(18))
      : `    ${name.padEnd(18)} ${usage.get(name)} (not granted)`,
  );
  return lines.length === 0 ? [] : ['  Device pools:', ...lines];
}

function infoLines(row: Row): readonly string[] {
  const list = (field: string): string => (row[field] as readonly string[]).join(', ');
  const quota = row.quota as Record<string, number>;
  const usage = row.usage as Record<string, number>;
  const backup_limits = Object.entries(row.backup_limits ?? {}).map((limit) => limit.join('='));
  const grants = row.grants as Project['grants'];
  return [
    `Project ${row.name}`,
    ...(row.description ? [`  Description: ${row.description}`] : []),
    '  Usage:',
    ...Object.entries(usage).map(([resource, used]) => usageLine(resource, used, quota[resource])),
    ...poolLines(row),
    ...deviceLines(row),
    `  Networks: ${list('networks') || 'none'}`,
    `  Node groups: ${list('groups') || 'all'}`,
    `  Backup targets: ${list('backup_targets') || 'none'}`,
    ...(backup_limits.length > 0 ? [`  Backup limits: ${backup_limits.join(', ')}`] : []),
    grants.length === 0 ? '  Members: none' : '  Members:',
    ...grants.map(({ member, role }) => `    ${role.padEnd(10)} ${member}`),
  ];
}

function registerChanges(project: Command, wrap: Wrap): void {
  addProjectOptions(
    addExamples(
      project.command('add').alias('create'),
      'skein project add shop --quota vcpus=32,memory=64g,disk=1t --networks shop-net',
    ),
  )
    .description('create a project')
    .argument('<new-name>')
    .action(
      wrap((session, project_name: string, options: ProjectOptions) =>
        submitJobs(
          session,
          [[{ OP_ID: 'OP_PROJECT_ADD', project_name, ...projectParams(options) }]],
          options,
        ),
      ),
    );
  addProjectOptions(
    addExamples(project.command('modify'), 'skein project modify shop --quota vcpus=64,disk=none'),
  )
    .description('change the quota of a project, or what it may use')
    .option('--revoke-pools <names>', 'revoke the grants of these storage pools; its disks stay there')
    .option(
      '--revoke-device-pools <names>',
      'revoke the grants of these device pools; its instances keep their devices',
    )
    .argument('<project>')
    .action(
      wrap((session, project_name: string, options: ProjectOptions) => {
        const changes = projectParams(options);
        if (Object.keys(changes).length === 0)
          throw usageError(
            `nothing to change on ${project_name}: no option was given`,
            '--quota vcpus=32 or --help',
          );
        return submitJobs(session, [[{ OP_ID: 'OP_PROJECT_SET_PARAMS', project_name, ...changes }]], options);
      }),
    );
  addSubmitOptions(addExamples(project.command('remove').alias('delete'), 'skein project remove shop'))
    .description('remove a project that owns nothing')
    .argument('<project>')
    .action(
      wrap((session, project_name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_PROJECT_REMOVE', project_name }]], options),
      ),
    );
  addSubmitOptions(addExamples(project.command('assign'), 'skein project assign shop web1'))
    .description('move instances, with their disks and snapshots, into a project')
    .argument('<project>', "the project, or '' to take them out of their project")
    .argument('<instances...>')
    .action(
      wrap((session, name: string, instances: string[], options: SubmitOptions) => {
        const op = { OP_ID: 'OP_INSTANCE_SET_PROJECT', project: name };
        return submitJobs(
          session,
          instances.map((instance_name) => [{ ...op, instance_name }]),
          options,
        );
      }),
    );
}

function registerMembers(project: Command, wrap: Wrap): void {
  const about_member = 'user:NAME, group:REALM:NAME, or group:NAME if there is one realm';
  addSubmitOptions(
    addExamples(project.command('grant'), 'skein project grant shop group:shop-admins operator'),
  )
    .description('give a user or a group a role in a project')
    .argument('<project>')
    .argument('<member>', about_member)
    .argument('<role>', 'viewer, operator or admin')
    .action(
      wrap((session, project_name: string, member: string, role: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_PROJECT_GRANT', project_name, member, role }]], options),
      ),
    );
  addSubmitOptions(addExamples(project.command('revoke'), 'skein project revoke shop user:bob'))
    .description('remove a user or a group from a project')
    .argument('<project>')
    .argument('<member>', about_member)
    .action(
      wrap((session, project_name: string, member: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_PROJECT_GRANT', project_name, member, role: 'none' }]], options),
      ),
    );
}

export const register: Register = (program, wrap) => {
  const project = program.command('project').description('manage projects, their quotas and their members');
  registerChanges(project, wrap);
  registerMembers(project, wrap);
  addListOptions(addExamples(project.command('list'), 'skein project list'))
    .description('list projects with their usage and limits')
    .argument('[projects...]')
    .action(
      wrap((session, names: string[], options: ListOptions) => printList(session, 'project', names, options)),
    );
  addListFields(project, wrap, 'project');
  addExamples(project.command('info').alias('show'), 'skein project info shop')
    .description('show the usage, limits and members of projects')
    .argument('[projects...]')
    .option('--stale', 'use this node’s local data, which may be out of date')
    .action(
      wrap((session, names: string[], options: { readonly stale?: boolean }) =>
        printInfo(session, 'project', names, true, options.stale === true, infoLines),
      ),
    );
};
