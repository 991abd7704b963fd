/** Loads the projects that the user can see. */
import type { Role, Usage } from '../../src/config/projects/project-schemas.ts';
import { query } from '../api/client.ts';
import { jobHasEnded } from '../api/events.ts';
import { type Resource, useResource } from '../api/resource.ts';
import { hasRights, isMember, read_all } from '../api/session.ts';
import type { ProjectSettings } from './actions.ts';

export interface Grant {
  readonly member: string;
  readonly role: Role;
}

export interface Project extends ProjectSettings {
  readonly uuid: string;
  readonly usage: Usage;
  readonly pool_usage: Readonly<Record<string, number>> | null;
  readonly device_usage: Readonly<Record<string, number>> | null;
  readonly grants: readonly Grant[];
}

const fields = [
  'name',
  'uuid',
  'description',
  'quota',
  'usage',
  'pools',
  'pool_usage',
  'device_pools',
  'device_usage',
  'networks',
  'groups',
  'backup_targets',
  'backup_limits',
  'grants',
] as const;

export function useProjects(): Resource<readonly Project[]> {
  const load = async () =>
    hasRights(read_all) || isMember('viewer') ? query<Project>('project', fields) : [];
  return useResource('projects', load, {
    on: jobHasEnded,
    every_ms: 10_000,
  });
}

export const useProjectNames = (): readonly string[] => useProjects().data?.map(({ name }) => name) ?? [];
