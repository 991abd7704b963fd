/**
 * The options that `skein site add`, `join` and `modify` share. A site is another cluster that is paired with
 * this one to replicate instances.
 */

import type { Command } from 'commander';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { collect } from '../../options/collect.ts';
import { mergeMapping, type NameMapping } from '../../options/name-mapping.ts';
import { poolMapOf } from '../../options/pool-choice.ts';
import { parseDuration } from '../../options/sizes.ts';
import { usageError } from '../../runtime/exit-status.ts';

export interface SiteOptions {
  readonly address?: readonly string[];
  readonly target?: string;
  readonly diskTemplate?: string;
  readonly network?: readonly string[];
  readonly poolMap?: readonly string[];
  readonly bandwidth?: string;
  readonly startWait?: string;
  readonly minKeep?: string;
  readonly keepRemoved?: string;
}

export const addSiteOptions = (command: Command): Command =>
  command
    .option('--address <host:port,…>', 'where this cluster reaches the nodes of the other site', collect)
    .option(
      '--target <backup-target>',
      'backup target for the recovery points from that site (initially a directory on this node)',
    )
    .option(
      '-t, --disk-template <template>',
      'disk template of new standby instances, or `default` for that of the original',
    )
    .option(
      '--network <theirs=ours>',
      'map a network or link of that site to one here; THEIRS= removes the mapping',
      collect,
    )
    .option(
      '--pool-map <theirs=ours>',
      'map a storage pool of that site to one here, for new standby disks; THEIRS= removes the mapping',
      collect,
    )
    .option('--bandwidth <mbit>', 'limit for all transfers to that site in Mbit/s, or 0 for none')
    .option(
      '--start-wait <time>',
      'how long a cold start waits for that site before it starts replicated guests (initially 60s)',
    )
    .option(
      '--min-keep <time>',
      'keep each new recovery point at least this long, whatever that site asks for',
    )
    .option(
      '--keep-removed <time>',
      'how long the recovery points of a removed instance are kept, or `forever` (initially); the newest always stays',
    );

export const splitLists = (lists: readonly string[]): readonly string[] =>
  lists.flatMap((list) => list.split(',')).map((item) => item.trim());

function parseBandwidth(text: string): number {
  const match = /^(\d{1,7}) ?(mbit(\/s)?)?$/i.exec(text);
  if (match) return Number(match[1]);
  throw usageError(`--bandwidth ${text}: expected a whole number of Mbit/s`, '--bandwidth 100');
}

export function settingsOf(
  options: SiteOptions,
  before: { readonly networks?: NameMapping; readonly pools?: NameMapping } = {},
): Omit<ApiMethods['site.set']['params'], 'name'> {
  const { address, target, diskTemplate, network, bandwidth, startWait, minKeep, keepRemoved } = options;
  const pools = poolMapOf(options, before.pools);
  return {
    ...(address && { addresses: splitLists(address) }),
    ...(target !== undefined && { target }),
    ...(diskTemplate !== undefined && { disk_template: diskTemplate === 'default' ? null : diskTemplate }),
    ...(network && {
      networks: mergeMapping(before.networks ?? {}, network, '--network', 'THEIRS=OURS', 'office=office-dr'),
    }),
    ...(pools && { pools }),
    ...(bandwidth !== undefined && { bandwidth_mbit: parseBandwidth(bandwidth) }),
    ...(startWait !== undefined && { start_wait_s: parseDuration(startWait, '--start-wait') }),
    ...(minKeep !== undefined && { min_keep_s: parseDuration(minKeep, '--min-keep') }),
    ...(keepRemoved !== undefined && {
      keep_removed_s: keepRemoved === 'forever' ? null : parseDuration(keepRemoved, '--keep-removed'),
    }),
  };
}
