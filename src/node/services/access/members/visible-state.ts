/**
 * Provides a view of the state without the objects that a member of a project (tenant) may not see. This file
 * does no I/O.
 */
import { namesAllowed } from '../../../../config/access/api-token.ts';
import type { StateView } from '../../../../config/api.ts';
import type { Instance, Job, Project, TableName, Tables } from '../../../../config/model.ts';
import { type Bearer, hasRole, mayAll, mayRead } from '../../../base/api/bearer.ts';
import { isOwn } from '../token-jobs.ts';
import { isMember } from './reader.ts';

type Tests = { readonly [T in TableName]?: (object: Tables[T]) => boolean };

export function projectsOf({ state, roles }: Bearer): readonly Project[] {
  return [...(roles?.keys() ?? [])].flatMap((name) => state.get('projects', name) ?? []);
}

function seesInstance(who: Bearer): (instance: Instance | undefined) => boolean {
  const byRight = mayRead(who, 'instance');
  return (instance) =>
    instance !== undefined && (hasRole(who, instance.project, 'viewer') || byRight(instance.name));
}

export function seesInstanceNamed(who: Bearer): (name: string) => boolean {
  const byRight = mayRead(who, 'instance');
  return (name) =>
    byRight(name) ||
    (isMember(who) && hasRole(who, who.state.find('instances', `name ${name}`)[0]?.project, 'viewer'));
}

/**
 * Returns a test for the jobs that the caller may see. A project's job is visible to its current members, and
 * no longer to a submitter who has left the project.
 */
export function seesJob(who: Bearer): (job: Job) => boolean {
  if (mayAll(who, 'job', 'read')) return () => true;
  const own = new Set(projectsOf(who).map(({ uuid }) => uuid));
  return ({ project, reason }) => (project === undefined ? isOwn(who, reason) : own.has(project));
}

function testsFor(who: Bearer): Tests {
  const projects = projectsOf(who);
  const [isInstance, isNetwork, isGroup] = [
    seesInstance(who),
    mayRead(who, 'network'),
    mayRead(who, 'group'),
  ];
  const isOwned = (project: string | undefined): boolean => hasRole(who, project, 'viewer');
  const isUsable = ({ project }: { readonly project?: string }): boolean =>
    project === undefined || isOwned(project);
  return {
    projects: ({ name }) => isOwned(name),
    nodes: ({ name }) => mayRead(who, 'node')(name),
    instances: isInstance,
    disks: ({ detached, instance }) => isOwned((detached ?? who.state.get('instances', instance))?.project),
    snapshots: ({ instance }) => isInstance(who.state.get('instances', instance)),
    jobs: seesJob(who),
    backup_schedules: ({ project }) => isOwned(project),
    images: isUsable,
    security_groups: isUsable,
    networks: ({ name, uuid }) => isNetwork(name) || projects.some(({ networks }) => networks.includes(uuid)),
    groups: ({ name, uuid }) =>
      isGroup(name) || projects.some(({ groups }) => groups?.includes(uuid) ?? true),
  };
}

/**
 * Returns the objects that the caller might be allowed to see. It uses the project index where it can, so
 * that the cost of a member's list does not depend on the size of the cluster.
 */
function candidates(who: Bearer, table: TableName): readonly unknown[] {
  const { state, token } = who;
  if (namesAllowed(token.rights, 'instance', 'read').length > 0) return state.list(table);
  const owned = <T extends 'instances' | 'disks'>(of: T): readonly Tables[T][] =>
    projectsOf(who).flatMap(({ name }) => state.find(of, `project ${name}`));
  if (table === 'instances') return owned(table);
  if (table === 'snapshots')
    return owned('instances').flatMap(({ uuid }) => state.find(table, `instance ${uuid}`));
  if (table !== 'disks') return state.list(table);
  const attached = owned('instances').flatMap(({ disks }) => disks);
  return [...attached.flatMap((uuid) => state.get(table, uuid) ?? []), ...owned(table)];
}

/**
 * Returns a view in which `tables` contain only what the caller may see. The other tables stay complete,
 * because they are needed to describe the visible objects.
 */
export function visibleState(who: Bearer, tables: readonly TableName[]): StateView {
  const { state } = who;
  const tests = testsFor(who);
  const sees = <T extends TableName>(table: T, object: Tables[T]): boolean =>
    !tables.includes(table) || tests[table]?.(object) === true;
  const list = <T extends TableName>(table: T): readonly Tables[T][] =>
    tables.includes(table)
      ? (candidates(who, table) as readonly Tables[T][]).filter((object) => sees(table, object))
      : state.list(table);
  return {
    index: state.index,
    list,
    count: (table) => list(table).length,
    find: (table, term) => state.find(table, term).filter((object) => sees(table, object)),
    get(table, key) {
      const object = state.get(table, key);
      return object !== undefined && sees(table, object) ? object : undefined;
    },
    foresee() {
      throw new Error('a part of the state cannot judge a command');
    },
  };
}
