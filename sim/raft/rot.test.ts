import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bootstrapLog, configurationOf, type LogStore, openLogStore } from '../../src/consensus/index.ts';
import { records_offset } from '../../src/consensus/log/segment.ts';
import { Knobs } from '../kit/knobs.ts';
import { SimDisk } from './disk.ts';

const options = { segment_bytes: 9000, reserve_bytes: 0 };
const entry = (index: number) =>
  ({ index, term: 1, kind: 'command', data: new Uint8Array(600).fill(7) }) as const;

/**
 * Writes a few batches to a Raft log on a new simulated disk and closes the log. `astray` may misdirect the
 * writes of the fifth batch.
 */
async function written(astray: SimDisk['astray']) {
  const disk = new SimDisk();
  const world = disk.attach(() => null);
  await bootstrapLog(world, configurationOf([1]));
  const log = await openLogStore(world, options);
  for (let index = 1; index <= 6; index++) {
    if (index === 5) disk.astray = astray;
    await log.append({ term: 1, vote: 1, commit: 0 }, [entry(index)]);
    disk.astray = null;
  }
  await log.close();
  return { disk, world };
}

test('bit rot changes one file, and the log then opens with all entries or reports a fault', async () => {
  let found = 0;
  for (let seed = 1; seed <= 60; seed++) {
    const { disk, world } = await written(null);
    const before = new Map<string, Uint8Array>();
    for (const name of await world.list()) before.set(name, await world.read(name));
    assert.notEqual(disk.rot(new Knobs(seed)), null);
    const changed: string[] = [];
    for (const [name, bytes] of before)
      if (Buffer.compare(bytes, await world.read(name)) !== 0) changed.push(name);
    assert.equal(changed.length, 1, `seed ${seed}: ${changed.join()}`);
    const { initial } = await openLogStore(world, options);
    if (initial.fault !== undefined) found++;
    else assert.equal(initial.entries.length, 6, `seed ${seed}`);
  }
  assert.ok(found > 10, `${found} found`);
});

test('a misdirected write is detected when the log is opened', async () => {
  const places: number[] = [];
  const { world } = await written((_name, offset) => {
    // Misdirect only a write of records, because the term and the vote are stored twice.
    if (places.length > 0 || offset < records_offset) return null;
    places.push(offset);
    return offset + 1024;
  });
  assert.equal(places.length, 1);
  const { initial } = await openLogStore(world, options);
  assert.notEqual(initial.fault, undefined);
});

const hard_state = { term: 1, vote: 1, commit: 0 };
const snapshot = { index: 1, term: 1, configuration: configurationOf([1]) };
const next_calls: Record<string, (log: LogStore) => Promise<void>> = {
  'the switch to a new segment': (log) => log.append(hard_state, [entry(3)]),
  'a compaction': (log) => log.compact(snapshot, 0),
};

for (const [name, nextCall] of Object.entries(next_calls)) {
  test(`an acknowledged write that the disk has lost is detected after a kill during ${name}`, async () => {
    const disk = new SimDisk();
    const killed = Promise.withResolvers<void>();
    let is_acknowledged = false;
    const world = disk.attach((operation) => {
      if (!is_acknowledged || operation !== 'sync') return null;
      killed.resolve();
      return new Promise(() => undefined);
    });
    await bootstrapLog(world, configurationOf([1]));
    const log = await openLogStore(world, options);
    await log.append(hard_state, [entry(1)]);
    disk.astray = (_name, offset) => {
      if (offset < records_offset) return null;
      disk.astray = null;
      void nextCall(log);
      // The space between the two slots is never read, so the write leaves no trace there.
      return 1024;
    };
    await log.append(hard_state, [entry(2)]);
    is_acknowledged = true;
    await killed.promise;
    const restarted = disk.attach(() => null);
    assert.notEqual((await openLogStore(restarted, options)).initial.fault, undefined);
  });
}
