/** Loads the device pools that the user can see. */
import { query } from '../api/client.ts';
import { jobHasEnded } from '../api/events.ts';
import { type Resource, useResource } from '../api/resource.ts';
import { hasRights, read_all } from '../api/session.ts';
import { useProjects } from '../projects/data.ts';

export interface DevicePool {
  readonly name: string;
  readonly tied: boolean;
  /** Each is `NODE:ADDRESS`. */
  readonly devices: readonly string[];
  readonly working_cnt: number | null;
  readonly free_cnt: number | null;
  readonly inst_list: readonly string[];
}

export interface HostDevice extends Readonly<Record<'node' | 'address' | 'id' | 'model', string>> {
  readonly serial: string | null;
  readonly pool: string | null;
  readonly instance: string | null;
  readonly problem: string | null;
}

export const deviceName = ({ node, address }: HostDevice): string => `${node}:${address}`;

export const modelOf = ({ model, serial }: HostDevice): string => (serial ? `${model} (${serial})` : model);

const fields = ['name', 'tied', 'devices', 'working_cnt', 'free_cnt', 'inst_list'] as const;

/** A member of a project gets none, because a pool names nodes and the instances of other projects. */
export function useDevicePools(): Resource<readonly DevicePool[]> {
  const load = async () => (hasRights(read_all) ? query<DevicePool>('device_pool', fields) : []);
  return useResource('device pools', load, { on: (event) => event.kind === 'node' || jobHasEnded(event) });
}

/** Returns the pools from which an instance of this project, or of none, can get devices. */
export function useDevicePoolNames(project: string | null): readonly string[] {
  const [pools = [], projects] = [useDevicePools().data, useProjects().data];
  if (!project) return pools.map(({ name }) => name);
  return Object.keys(projects?.find(({ name }) => name === project)?.device_pools ?? {}).sort();
}
