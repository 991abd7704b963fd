/** Measures how long a write and a flush take while the guest also writes elsewhere, as a database does. */
import { setTimeout as sleep } from 'node:timers/promises';
import { NbdClient } from '../src/gate/testing/nbd-client.ts';
import type { BenchContext } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { addDisk, type Disk, type Hosts } from './mirror-disks.ts';

const block = Buffer.alloc(4096, 1);
const other_blocks = 100;
const write_pause_ms = 20;
/** Some commits follow each other at once, and others arrive while no sync is needed. */
const commit_pauses_ms = [0, 0, 10, 50, 130];

async function commitMs(context: BenchContext, name: string, { socket }: Disk): Promise<number> {
  const times = measureSeries(context, name, 'ms');
  const guest = new NbdClient(socket, 'disk0');
  let is_done = false;
  async function writeElsewhere(): Promise<void> {
    for (let count = 0; !is_done; count += 1) {
      await guest.write((1 + (count % other_blocks)) * block.length, block);
      await sleep(write_pause_ms);
    }
  }
  async function commit(): Promise<void> {
    for (let round = 0; round < context.trials; round += 1)
      for (const pause_ms of commit_pauses_ms) {
        await sleep(pause_ms, undefined, { signal: context.signal });
        const began_ms = performance.now();
        if ((await guest.write(0, block)) || (await guest.flush())) throw new Error('a commit failed');
        times.add(performance.now() - began_ms);
      }
    is_done = true;
  }
  try {
    await guest.write(0, Buffer.alloc((1 + other_blocks) * block.length, 1));
    await guest.flush();
    await Promise.all([commit(), writeElsewhere()]);
  } finally {
    is_done = true;
    guest.close();
  }
  return times.emit();
}

/** @param stores two directories whose syncs are slow */
export async function measureCommits(
  context: BenchContext,
  hosts: Hosts,
  stores: readonly string[],
): Promise<void> {
  const name = 'mirror-load/a commit beside another writer';
  const one = await commitMs(context, `${name}: one copy`, await addDisk(hosts, stores.slice(0, 1)));
  const ordinary = await commitMs(context, `${name}: ordinary path`, await addDisk(hosts, stores, false));
  const two = await commitMs(context, `${name}: two copies`, await addDisk(hosts, stores));
  emitRatio(context, `${name}: two copies beside one`, two / one, { kind: 'below', value: 1.5 });
  emitRatio(context, `${name}: beside the ordinary path`, two / ordinary, { kind: 'below', value: 1 });
}
