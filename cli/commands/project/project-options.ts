/** The options of `skein project add` and `skein project modify`. */

import type { Command } from 'commander';
import { parseKeyValues, parseWhole } from '../../options/key-values.ts';
import { parseSize } from '../../options/sizes.ts';
import { usageError } from '../../runtime/exit-status.ts';
import { addSubmitOptions, type SubmitOptions } from '../../runtime/submit.ts';

export interface ProjectOptions extends SubmitOptions {
  readonly description?: string;
  readonly quota?: string;
  readonly networks?: string;
  readonly groups?: string;
  readonly pools?: string;
  readonly revokePools?: string;
  readonly devicePools?: string;
  readonly revokeDevicePools?: string;
  readonly backupTargets?: string;
  readonly backupLimits?: string;
}

const limit_parsers: ReadonlyMap<string, (text: string, what: string) => number> = new Map([
  ['instances', parseWhole],
  ['vcpus', parseWhole],
  ['memory', parseSize],
  ['disk', parseSize],
  ['addresses', parseWhole],
]);

function parseLimit(resource: string, value: unknown): number | null {
  const parse = limit_parsers.get(resource);
  if (parse === undefined)
    throw usageError(`--quota: unknown resource "${resource}"`, [...limit_parsers.keys()].join(', '));
  if (typeof value !== 'string')
    throw usageError(`--quota: ${resource} has no value`, `${resource}=LIMIT or ${resource}=none`);
  return value === 'none' ? null : parse(value, `--quota ${resource}`);
}

function parseQuota(text: string): Record<string, number | null> {
  const given = Object.entries(parseKeyValues(text, '--quota'));
  return Object.fromEntries(given.map(([resource, value]) => [resource, parseLimit(resource, value)]));
}

function parseBackupLimits(text: string): Record<string, number> {
  const given = Object.entries(parseKeyValues(text, '--backup-limits'));
  return Object.fromEntries(
    given.map(([key, value]) => [
      key.replaceAll('-', '_'),
      parseWhole(String(value), `--backup-limits ${key}`),
    ]),
  );
}

const names = (list: string): readonly string[] => (list === '' ? [] : list.split(','));

/** Parses a list such as `fast=200g,bulk`. */
function parseGrants(text: string, option: string, parse: (text: string, what: string) => number): object {
  const grants = names(text).map((grant) => {
    const [name = '', limit = 'none'] = grant.split(/=(.*)/);
    return [name, limit === 'none' ? null : parse(limit, `${option} ${name}`)];
  });
  return Object.fromEntries(grants);
}

export function projectParams({
  description,
  quota,
  networks,
  groups,
  pools,
  revokePools,
  devicePools,
  revokeDevicePools,
  backupTargets,
  backupLimits,
}: ProjectOptions): object {
  return {
    ...(description !== undefined && { description }),
    ...(quota !== undefined && { quota: parseQuota(quota) }),
    ...(networks !== undefined && { networks: names(networks) }),
    ...(groups !== undefined && { groups: names(groups) }),
    ...(pools !== undefined && { pools: parseGrants(pools, '--pools', parseSize) }),
    ...(devicePools !== undefined && {
      device_pools: parseGrants(devicePools, '--device-pools', parseWhole),
    }),
    ...(revokeDevicePools !== undefined && { revoke_device_pools: names(revokeDevicePools) }),
    ...(revokePools !== undefined && { revoke_pools: names(revokePools) }),
    ...(backupTargets !== undefined && { backup_targets: names(backupTargets) }),
    ...(backupLimits !== undefined && { backup_limits: parseBackupLimits(backupLimits) }),
  };
}

export function addProjectOptions(command: Command): Command {
  return addSubmitOptions(command)
    .option('--description <text>', 'what the project is for')
    .option(
      '--quota <limits>',
      'limits on instances, vcpus, memory, disk and addresses, such as vcpus=32,memory=64g; the value none removes a limit',
    )
    .option('--networks <names>', 'all networks that its instances may use, separated by commas')
    .option(
      '--groups <names>',
      'all node groups that its instances may be placed in; an empty list allows every group',
    )
    .option(
      '--pools <pools>',
      'grant storage pools, each with an optional quota, such as fast=200g,bulk; other grants stay',
    )
    .option(
      '--device-pools <pools>',
      'grant device pools, each with an optional number of devices, such as l4=2,vf; other grants stay',
    )
    .option('--backup-targets <names>', 'all backup targets that its members may use')
    .option(
      '--backup-limits <limits>',
      'limits on its own backup schedules and pruning, such as schedules=2,max_keep=50 (default: schedules=4, runs_per_day=24, min_keep=1, max_keep=100)',
    );
}
