/**
 * Computes what a node reports about its LVM volume groups: their free space, and what is wrong with them.
 * This module does no I/O.
 */

import type { PoolUsage } from '../types.ts';
import { allocatableMib, freeInPool, freeSpindles, missingText, thinPoolProblem } from './layout.ts';
import type { LogicalVolume, LvmFinding, LvmReport, VolumeGroup } from './types.ts';

/** Where this node puts a disk whose own parameters do not specify that. */
export interface Placing {
  readonly group: string;
  readonly thin_pool: string;
  readonly exclusive: boolean;
}

export const owner_tag = 'originstname+';
const warning_percent = 80;
const error_percent = 95;

const isGuests = ({ tags }: LogicalVolume): boolean => tags.some((tag) => tag.startsWith(owner_tag));
const error = (text: string): LvmFinding => ({ severity: 'error', text });

function fillFindings(what: string, percent: number, cure: string): readonly LvmFinding[] {
  if (percent < warning_percent) return [];
  const [severity, fill_percent] =
    percent >= error_percent ? (['error', error_percent] as const) : (['warning', warning_percent] as const);
  return [{ severity, text: `${what} is at least ${fill_percent} % full; ${cure}`, fill_percent }];
}

function thinFindings(group: VolumeGroup, name: string): readonly LvmFinding[] {
  const id = `${group.name}/${name}`;
  const problem = thinPoolProblem(group, name);
  const { data_percent = 0, metadata_percent = 0 } =
    group.volumes.find((each) => each.name === name)?.pool ?? {};
  return [
    ...(problem === undefined ? [] : [error(problem)]),
    ...fillFindings(
      `thin pool ${id}`,
      data_percent,
      `extend it, or guests will pause: lvextend -L +SIZE ${id}`,
    ),
    ...fillFindings(
      `the metadata of thin pool ${id}`,
      metadata_percent,
      `extend it, or guests will get I/O errors: lvextend --poolmetadatasize +SIZE ${id}`,
    ),
  ];
}

function sharedSpindles({ physical, volumes }: VolumeGroup): readonly LvmFinding[] {
  return physical.flatMap(({ name }) => {
    const users = volumes.filter(({ parts }) => parts.some(({ device }) => device === name));
    if (users.length < 2) return [];
    const names = users.map((each) => each.name).join(', ');
    return [error(`storage is exclusive, but physical volume ${name} holds several volumes: ${names}`)];
  });
}

/**
 * Returns the problems of the volume groups. Groups and thin pools that hold no guest disk and will get none
 * belong to the host, and are skipped.
 */
export function findingsIn({ groups }: LvmReport, placing: Placing): readonly LvmFinding[] {
  return groups.flatMap((group) => {
    const is_default = group.name === placing.group;
    const disks = group.volumes.filter(isGuests);
    if (!is_default && disks.length === 0) return [];
    const pools = new Set([is_default ? placing.thin_pool : '', ...disks.map(({ in_pool }) => in_pool)]);
    return [
      ...(group.physical.some(({ missing }) => missing) ? [error(missingText(group))] : []),
      ...[...pools].flatMap((name) => (name === '' ? [] : thinFindings(group, name))),
      ...(placing.exclusive ? sharedSpindles(group) : []),
    ];
  });
}

export function unreadable(location: string, problem: string): PoolUsage {
  return { pool: 'volume-group', location, total_mib: 0, free_mib: 0, problem };
}

export function usageIn(report: LvmReport, placing: Placing): PoolUsage {
  const { group: location, thin_pool, exclusive } = placing;
  const group = report.groups.find(({ name }) => name === location);
  if (group === undefined) return unreadable(location, `volume group ${location} does not exist`);
  const pool = group.volumes.find(({ name, pool: is_pool }) => name === thin_pool && is_pool);
  const findings = findingsIn(report, placing);
  const fills = findings.flatMap(({ text, fill_percent }) => (fill_percent ? [[text, fill_percent]] : []));
  return {
    pool: 'volume-group',
    location,
    total_mib: Math.floor(group.size_mib),
    free_mib: allocatableMib(group, exclusive),
    extent_mib: group.extent_mib,
    warnings: findings.map(({ text }) => text),
    ...(fills.length > 0 && { fill_percents: Object.fromEntries(fills) }),
    ...(exclusive && { spindles: { total: group.physical.length, free: freeSpindles(group).length } }),
    ...(thin_pool !== '' && {
      thin_pool: pool
        ? { total_mib: Math.floor(pool.size_mib), free_mib: freeInPool(pool) }
        : { total_mib: 0, free_mib: 0, problem: `thin pool ${location}/${thin_pool} does not exist` },
    }),
  };
}

/** Returns the usage of one volume group (`VG`) or thin pool (`VG/POOL`), with the warnings of that group. */
export function usageAt(report: LvmReport, location: string, exclusive: boolean): PoolUsage {
  const [group = '', thin_pool = ''] = location.split('/');
  const groups = report.groups.filter(({ name }) => name === group);
  const { thin_pool: thin, ...whole } = usageIn({ ...report, groups }, { group, thin_pool, exclusive });
  return { ...whole, ...thin, location };
}
