import { query } from '../api/client.ts';
import { type Resource, useResource } from '../api/resource.ts';
import { type Services, service_fields } from './services.ts';

export interface Network extends Services {
  readonly name: string;
  readonly network: string | null;
  readonly gateway: string | null;
  readonly network6: string | null;
  readonly gateway6: string | null;
  readonly free_count: number | null;
  readonly reserved_count: number | null;
  readonly group_list: readonly (readonly [group: string, mode: string, link: string, vlan: string])[];
  readonly inst_list: readonly string[];
  readonly overlay: boolean;
  readonly forwards: readonly string[];
}

const fields = [
  'name',
  'network',
  'gateway',
  'network6',
  'gateway6',
  'free_count',
  'reserved_count',
  'group_list',
  'inst_list',
  'overlay',
  'forwards',
  ...service_fields,
] as const;

export const useNetworks = (): Resource<readonly Network[]> =>
  useResource('network rows', () => query<Network>('network', fields), { on: ['job'] });

export const useGroupNames = (): Resource<readonly string[]> =>
  useResource(
    'groups of networks',
    async () => (await query<{ name: string }>('group', ['name'])).map(({ name }) => name),
    { on: ['job'] },
  );
