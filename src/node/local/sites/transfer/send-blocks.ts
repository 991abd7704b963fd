/**
 * Sends those blocks of one disk that the paired cluster (the other site) has not already received in an
 * earlier attempt. Only a bounded number of blocks is in memory at a time.
 */

import { forLater } from '../../../../drivers/backup-store/transfer/pipelining.ts';
import type { Block } from '../../../../drivers/backup-store/types.ts';
import { record_bytes, writeRecord, zero_sum } from '../../../../drivers/nbd/block-checksums.ts';
import { max_blocks_per_call } from './file-calls.ts';
import type { UploadRequest } from './send.ts';
import { packZeros } from './zero-runs.ts';

export interface DiskLink extends Pick<UploadRequest, 'ask' | 'site' | 'transfer' | 'reused'> {
  readonly signal: AbortSignal;
  readonly disk: number;
  /** A qcow2 cluster number. The other site holds no blocks at or beyond this position. */
  readonly reached: number;
}

const blocks_per_write = 16;
const writes_in_flight = 4;
const questions_in_flight = 6;

async function* groupsOf(blocks: AsyncIterable<Block>, size: number): AsyncGenerator<readonly Block[]> {
  let group: Block[] = [];
  for await (const block of blocks) {
    if (group.push(block) < size) continue;
    yield group;
    group = [];
  }
  if (group.length > 0) yield group;
}

async function askLacking(link: DiskLink, group: readonly Block[]): Promise<readonly Block[]> {
  const { ask, site, transfer, disk, signal, reused } = link;
  const bytes = Buffer.alloc(group.length * record_bytes);
  for (const [at, block] of group.entries()) writeRecord(block, bytes, at * record_bytes);
  const { clusters } = await ask(site, 'lacking', { ...transfer, disk, bytes }, signal);
  for (const block of group)
    if (!clusters.includes(block.cluster) && !block.sum.equals(zero_sum)) reused.bytes += block.bytes.length;
  return group.filter(({ cluster }) => clusters.includes(cluster));
}

async function* onlyLacking(link: DiskLink, blocks: AsyncIterable<Block>): AsyncGenerator<Block> {
  const asked: Promise<readonly Block[]>[] = [];
  for await (const group of groupsOf(blocks, max_blocks_per_call)) {
    const may_be_held = group[0]!.cluster < link.reached;
    asked.push(may_be_held ? forLater(askLacking(link, group)) : Promise.resolve(group));
    while (asked.length >= (may_be_held ? questions_in_flight : 1)) yield* await asked.shift()!;
  }
  for (const answer of asked) yield* await answer;
}

/** @param blocks The blocks in the order of their position on the disk. */
export async function sendBlocks(link: DiskLink, blocks: AsyncIterable<Block>): Promise<void> {
  const { ask, site, transfer, disk, signal } = link;
  const writing: Promise<null>[] = [];
  for await (const group of groupsOf(onlyLacking(link, blocks), blocks_per_write)) {
    const clusters = group.map(({ cluster }) => cluster);
    const bytes = packZeros(Buffer.concat(group.map((block) => block.bytes)));
    writing.push(forLater(ask(site, 'hold', { ...transfer, disk, clusters, bytes }, signal)));
    if (writing.length >= writes_in_flight) await writing.shift();
  }
  await Promise.all(writing);
}
