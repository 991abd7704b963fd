/**
 * Computes how much of each quota resource a project uses. Usage is derived from the state and never stored,
 * so it cannot drift.
 */

import { cluster_key } from '../keys.ts';
import type { Cluster, Disk, Image, Instance, Snapshot } from '../model.ts';
import { addressesOf, heldNics } from '../networks/pool.ts';
import type { PooledDisk } from '../storage/pools.ts';
import type { TableReader } from '../store/table-reader.ts';
import type { Usage } from './project-schemas.ts';
import { countedSize } from './running-size.ts';

export type UsageView = Pick<TableReader, 'get' | 'find' | 'list'>;

export const quota_resources = ['instances', 'vcpus', 'memory', 'disk', 'addresses'] as const;
export type QuotaResource = (typeof quota_resources)[number];

export const no_usage: Usage = { instances: 0, vcpus: 0, memory: 0, disk: 0, addresses: 0 };

export const isSize = (resource: string): boolean => resource === 'memory' || resource === 'disk';

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export function projectOfDisk(state: Pick<UsageView, 'get'>, disk: Disk): string | undefined {
  return disk.detached ? disk.detached.project : state.get('instances', disk.instance)?.project;
}

export const imageMib = ({ file_bytes }: Pick<Image, 'file_bytes'>): number =>
  Math.ceil(file_bytes / 2 ** 20);

/**
 * A snapshot that is being removed counts as gone, because it may wait a long time for a node that is down.
 */
const snapshotVolumes = ({ status, temporary, volumes }: Snapshot): readonly CountedVolume[] =>
  status === 'removing' || temporary ? [] : volumes;

export type CountedVolume = PooledDisk & Pick<Disk, 'size'>;

/** Returns the instance's disks and the volumes of its snapshots. Replicas are not counted. */
export function countedVolumes(
  state: Pick<UsageView, 'get' | 'find'>,
  instance: Instance,
): readonly CountedVolume[] {
  const disks = [...instance.disks, ...(instance.retired?.disks ?? []).map(({ uuid }) => uuid)];
  return [
    ...disks.flatMap((uuid) => state.get('disks', uuid) ?? []),
    ...state.find('snapshots', `instance ${instance.uuid}`).flatMap(snapshotVolumes),
  ];
}

export function instanceUsage(state: Pick<UsageView, 'get' | 'find'>, instance: Instance): Usage {
  const { vcpus, maxmem } = countedSize(state.get('cluster', cluster_key) as Cluster, instance);
  const addresses = heldNics(instance).flatMap((nic) => addressesOf(nic).map((ip) => `${nic.network} ${ip}`));
  return {
    instances: 1,
    vcpus,
    memory: maxmem,
    disk: sum(countedVolumes(state, instance).map(({ size }) => size)),
    addresses: new Set(addresses).size,
  };
}

export function projectUsage(state: UsageView, project: string): Usage {
  const detached = state.find('disks', `project ${project}`).map(({ size }) => size);
  const images = state.list('images').filter((image) => image.project === project);
  const disk = sum(detached) + sum(images.map(imageMib));
  const total = { ...no_usage, disk };
  for (const instance of state.find('instances', `project ${project}`)) {
    const usage = instanceUsage(state, instance);
    for (const resource of quota_resources) total[resource] += usage[resource];
  }
  return total;
}
