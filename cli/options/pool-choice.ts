/** The options that choose the storage pools for the disks of a clone, a restore or an import. */
import type { Command } from 'commander';
import { collect } from './collect.ts';
import { mergeMapping, type NameMapping } from './name-mapping.ts';

export interface PoolOptions {
  readonly pool?: string;
  readonly poolMap?: readonly string[];
}

export const addPoolOptions = (command: Command): Command =>
  command
    .option('--pool <pool>', 'storage pool for the new disks (default: that of each original disk)')
    .option(
      '--pool-map <old=new>',
      'put the disks of one storage pool into another; can be repeated',
      collect,
    );

export const poolMapOf = ({ poolMap }: PoolOptions, before: NameMapping = {}): NameMapping | undefined =>
  poolMap && mergeMapping(before, poolMap, '--pool-map', 'OLD=NEW', 'fast=ssd');
