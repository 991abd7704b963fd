/**
 * Damages the Raft log on disk byte by byte, and tests how each kind of damage is classified and what happens
 * to the damaged files. See Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST
 * 2018.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configurationOf } from '../core/configuration.ts';
import { LogExistsError } from '../log/log-errors.ts';
import { bootstrapLog, openLogStore } from '../log/log-store.ts';
import { records_offset } from '../log/segment.ts';
import { setLogAside } from '../log/set-aside.ts';
import { snapshot_files } from '../snapshot/snapshot-file.ts';
import { diskError, MemoryDisk } from '../testing/memory-disk.ts';
import type { Entry, HardState, LogStore } from '../types.ts';

/**
 * `room_bytes` preallocates space after the last batch, so the store both writes and reads files with such
 * space.
 */
const options = { segment_bytes: 1 << 20, reserve_bytes: 0, room_bytes: 100 };
const segment = 'segment-0000000001';
const header_bytes = 56;
const seal_record_bytes = 76;
const count = 6;
/** Where the last batch ends. */
const end = records_offset + count * 2 * seal_record_bytes;
const last: HardState = { term: count, vote: 3, commit: 2 };

function entry(index: number, size = 20): Entry {
  return { index, term: index, kind: 'command', data: new Uint8Array(size).fill((index * 31) & 0xff) };
}

async function fresh(): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  await bootstrapLog(disk, configurationOf([1]));
  return disk;
}

/** Appends `count` batches in sequence, each with a new term and a vote. */
async function acknowledged(store: LogStore, size = 20): Promise<void> {
  for (let i = 1; i <= count; i++)
    await store.append({ term: i, vote: 3, commit: Math.min(2, i - 1) }, [entry(i, size)]);
}

/**
 * The ways in which the writing process may end after all its appends were acknowledged. Each returns the
 * resulting disk.
 */
const endings = {
  'closed in order': async () => {
    const disk = await fresh();
    const store = await openLogStore(disk, options);
    await acknowledged(store);
    await store.close();
    return disk.afterCrash(() => 0);
  },
  'killed: the kernel still writes what it was given': async () => {
    const disk = await fresh();
    await acknowledged(await openLogStore(disk, options));
    // Let the store write its marker that all batches are durable, which it does right after the
    // acknowledgement.
    for (let turn = 0; turn < 10; turn++) await null;
    return disk.afterKill();
  },
  'power lost right after the last sync': async () => {
    const disk = await fresh();
    const store = await openLogStore(disk, options);
    await acknowledged(store);
    return disk.afterCrash(() => 0);
  },
} as const;

type Verdict = 'whole' | 'faulty' | 'lost';

/**
 * Opens the log and classifies it. `lost` means that an acknowledged entry or vote is missing and no fault is
 * reported, which must never happen.
 */
async function verdict(disk: MemoryDisk): Promise<Verdict> {
  const before = await contents(disk);
  const store = await openLogStore(disk, options);
  const { fault, entries, hard_state } = store.initial;
  await store.close();
  if (fault !== undefined) {
    assert.deepEqual([entries.length, store.initial.snapshot.index], [0, 0], 'the new log is empty');
    assert.ok(fault.good_to <= count && fault.reason !== '' && fault.file !== '');
    if (fault.hard_state !== null) assert.ok(fault.hard_state.term <= count);
    for (const [name, bytes] of before) assert.deepEqual(await disk.read(`damaged-1-${name}`), bytes, name);
    return 'faulty';
  }
  const kept =
    JSON.stringify(entries) === JSON.stringify(Array.from({ length: count }, (_, i) => entry(i + 1)));
  return kept && hard_state.term === last.term && hard_state.vote === last.vote ? 'whole' : 'lost';
}

async function contents(disk: MemoryDisk): Promise<ReadonlyMap<string, Uint8Array>> {
  const found = new Map<string, Uint8Array>();
  for (const name of await disk.list()) found.set(name, await disk.read(name));
  return found;
}

/** Returns the name of the region of the segment that contains `offset`. */
function place(offset: number): string {
  if (offset < 128) return 'slot A';
  if (offset >= 4096 && offset < 4096 + 128) return 'slot B';
  if (offset < records_offset) return 'unused';
  if (offset >= end) return 'room';
  return offset < end - 2 * seal_record_bytes ? 'earlier batches' : 'last batch';
}

for (const [ending, make] of Object.entries(endings)) {
  test(`any flipped bit leaves the log complete or marks it faulty (${ending})`, async (t) => {
    const disk = await make();
    assert.ok(disk.size(segment) > end);
    const seen = new Map<string, Map<Verdict, number>>();
    for (const name of await disk.list()) {
      for (let offset = 0; offset < disk.size(name); offset++) {
        const where = name === segment ? place(offset) : 'one boundary file';
        // The unused region holds no data, so a sample of its bytes is enough.
        if (where === 'unused' && offset % 97 !== 0) continue;
        for (const bit of [offset % 8]) {
          const damaged = disk.clone();
          damaged.flipBit(name, offset, bit);
          const found = await verdict(damaged);
          assert.notEqual(found, 'lost', `${name} at ${offset}, bit ${bit}`);
          const counts = seen.get(where) ?? new Map<Verdict, number>();
          counts.set(found, (counts.get(found) ?? 0) + 1);
          seen.set(where, counts);
        }
      }
    }
    const only = Object.fromEntries([...seen].map(([where, counts]) => [where, [...counts.keys()].join()]));
    assert.deepEqual(only, {
      'slot A': 'whole',
      unused: 'whole',
      'slot B': 'whole',
      'earlier batches': 'faulty',
      'last batch': 'faulty',
      room: 'whole',
      'one boundary file': 'whole',
    });
    t.diagnostic([...seen].map(([where, c]) => `${where}: ${JSON.stringify([...c])}`).join('; '));
  });
}

for (const [ending, make] of Object.entries(endings)) {
  test(`a truncated file leaves the log complete or faulty, unless it looks torn (${ending})`, async (t) => {
    const disk = await make();
    const last_batch = end - 2 * seal_record_bytes;
    // Only in this case does a truncated last batch look like a write that was torn before its sync. See
    // docs/internals/consensus.md.
    const ambiguous = ending === 'power lost right after the last sync';
    let torn = 0;
    for (const name of await disk.list()) {
      for (let length = 0; length < disk.size(name); length++) {
        if (length > 4224 && length < records_offset && length % 97 !== 0) continue;
        const damaged = disk.clone();
        const file = await damaged.open(name);
        await file.truncate(length);
        await file.sync();
        const found = await verdict(damaged);
        if (ambiguous && name === segment && length >= last_batch && length < end) {
          if (found === 'lost') torn += 1;
          continue;
        }
        assert.equal(
          found,
          name === segment && length < end ? 'faulty' : 'whole',
          `${name} cut to ${length}`,
        );
      }
    }
    t.diagnostic(`${torn} cuts of the last batch pass as a torn write`);
    assert.equal(torn > 0, ambiguous);
  });
}

test('a torn write with any sectors missing loses nothing acknowledged and is not a fault', async () => {
  // The last batch is four sectors long, and the power fails before it is synced.
  const disk = await fresh();
  const store = await openLogStore(disk, options);
  await store.append({ term: 1, vote: 1, commit: 0 }, [entry(1, 300)]);
  for (let turn = 0; turn < 10; turn++) await null;
  const start = records_offset + header_bytes + 300 + seal_record_bytes;
  disk.faults = { before: (operation) => (operation === 'sync' ? disk.powerOff() : undefined) };
  const unsynced = store.append({ term: 2, vote: 1, commit: 0 }, [entry(2, 700), entry(3, 700)]);
  await assert.rejects(unsynced, /power is off/);
  const written = disk.clone();
  const end = start + 2 * (header_bytes + 700) + seal_record_bytes;
  const sectors: [number, number][] = [];
  for (let from = start; from < end; from = from - (from % 512) + 512)
    sectors.push([from, Math.min(end, from - (from % 512) + 512)]);
  assert.ok(sectors.length >= 4);
  for (let missing = 1; missing < 2 ** sectors.length; missing++) {
    const copy = written.clone();
    const file = await copy.open(segment);
    for (const [i, [from, to]] of sectors.entries()) {
      if ((missing & (1 << i)) !== 0) await file.write(from, new Uint8Array(to - from));
    }
    await file.sync();
    const again = await openLogStore(copy, options);
    const where = `sectors missing: ${missing.toString(2)}`;
    assert.equal(again.initial.fault, undefined, where);
    assert.deepEqual(again.initial.entries, [entry(1, 300)], where);
    await again.close();
  }
});

test('the commit index of a torn batch is dropped with it, but its term and vote may stay', async () => {
  const of = (index: number, term: number) => ({ ...entry(index), term });
  // The previous batch is first in the same segment, and then in the previous segment.
  for (const segment_bytes of [1 << 20, records_offset + 1]) {
    const disk = await fresh();
    const store = await openLogStore(disk, { segment_bytes, reserve_bytes: 0 });
    await store.append({ term: 1, vote: 1, commit: 1 }, [of(1, 1), of(2, 1), of(3, 1)]);
    for (let turn = 0; turn < 10; turn++) await null;
    const name = segment_bytes === 1 << 20 ? segment : 'segment-0000000002';
    const start = Math.max(records_offset, disk.size(name));
    // The batch replaces entry 3, and the power fails at its sync. Its header slot reaches the disk, but its
    // records do so only in part.
    let slots = 0;
    disk.faults = {
      before: (operation, file) => {
        if (file !== name) return;
        if (operation === 'write' && disk.size(name) > start) slots += 1;
        if (operation === 'sync' && slots > 0) disk.powerOff();
      },
    };
    const unsynced = store.append({ term: 2, vote: 3, commit: 5 }, [of(3, 2), of(4, 2), of(5, 2)]);
    await assert.rejects(unsynced, /power is off/);
    const found = disk.clone();
    await (await found.open(name)).truncate(start + 100);
    const { initial } = await openLogStore(found, options);
    assert.equal(initial.fault, undefined);
    assert.deepEqual(initial.entries, [of(1, 1), of(2, 1), of(3, 1)]);
    assert.deepEqual(initial.hard_state, { term: 2, vote: 3, commit: 1 }, name);
  }
});

test('a fault report names the file, offset, index, last good index, term and vote', async () => {
  const make = endings['closed in order'];
  const batch = 2 * seal_record_bytes;
  const cases: readonly { damage: (disk: MemoryDisk) => void; expected: Record<string, unknown> }[] = [
    {
      damage: (disk) => disk.flipBit(segment, records_offset + 2 * batch + 60, 1),
      expected: { file: segment, offset: records_offset + 2 * batch, index: 3, good_to: 2, hard_state: last },
    },
    {
      damage: (disk) => {
        for (const slot of [0, 4096]) disk.flipBit(segment, slot + 40, 1);
      },
      expected: { file: segment, offset: 0, index: 0, good_to: 0, hard_state: null },
    },
    {
      damage: (disk) => {
        for (const name of snapshot_files) disk.flipBit(name, 14, 1);
      },
      expected: { file: 'snapshot-a and snapshot-b', good_to: count, hard_state: last },
    },
    { damage: (disk) => disk.lose(segment), expected: { file: segment, good_to: 0, hard_state: null } },
  ];
  for (const { damage, expected } of cases) {
    const disk = await make();
    damage(disk);
    const { fault } = (await openLogStore(disk, options)).initial;
    assert.partialDeepStrictEqual(fault, expected);
  }
});

test('a new, empty log already has two copies of the term and the vote', async () => {
  for (const slot of [0, 4096]) {
    const disk = await fresh();
    disk.flipBit(segment, slot + 40, 1);
    const store = await openLogStore(disk, options);
    assert.equal(store.initial.fault, undefined, `slot at ${slot}`);
    await store.close();
  }
});

test('an unreadable sector marks the log as faulty, instead of failing every start', async () => {
  const disk = await endings['closed in order']();
  disk.faults = {
    before: (operation, name) => {
      // The unreadable sector belongs to the old file, so the error ends when that file is renamed.
      const moved = disk.size(`damaged-1-${segment}`) >= 0;
      if (operation === 'read' && name === segment && !moved) throw diskError('EIO', name);
    },
  };
  const store = await openLogStore(disk, options);
  assert.match(store.initial.fault?.reason ?? '', /cannot be read: EIO/);
  assert.equal(disk.size(`damaged-1-${segment}`) > records_offset, true);
});

test('a log stays marked as faulty after restarts, writes and further damage', async () => {
  const disk = await endings['closed in order']();
  const original = await disk.read(segment);
  disk.flipBit(segment, records_offset + 20, 1);
  const first = await openLogStore(disk, options);
  assert.equal(first.initial.fault?.index, 1);
  // The new log keeps the term and the vote that were recovered, because neither may go back.
  assert.deepEqual(first.initial.hard_state, { ...last, commit: 0 });
  await first.append({ ...last, commit: 0 }, [entry(1), entry(2)]);
  await first.close();
  const second = await openLogStore(
    disk.afterCrash(() => 0),
    options,
  );
  assert.deepEqual([second.initial.fault, second.initial.entries.length], [first.initial.fault, 2]);
  await second.close();
  const again = disk.afterCrash(() => 0);
  again.flipBit(segment, records_offset + 20, 1);
  const third = await openLogStore(again, options);
  assert.equal(third.initial.fault?.good_to, 0);
  await third.close();
  original[records_offset + 20]! ^= 2;
  assert.deepEqual(
    await again.read(`damaged-1-${segment}`),
    original,
    'what was set aside first is untouched',
  );
  assert.ok((await again.list()).includes(`damaged-2-${segment}`));
  for (const copy of snapshot_files) again.lose(copy);
  again.lose(segment);
  await assert.rejects(bootstrapLog(again, configurationOf([1])), LogExistsError);
  again.flipBit('faulty-2', 3, 5);
  await setLogAside(again, { file: 'log', offset: 0, index: 0, reason: 'it is gone' });
  assert.match((await openLogStore(again, options)).initial.fault?.reason ?? '', /it is gone/);
});

test('a log stays faulty even if its fault report is lost or unreadable', async () => {
  for (const harm of ['flip', 'lose', 'empty'] as const) {
    const disk = await endings['closed in order']();
    disk.flipBit(segment, records_offset + 20, 1);
    await (await openLogStore(disk, options)).close();
    if (harm === 'flip') disk.flipBit('faulty-1', 0, 2);
    if (harm === 'lose') disk.lose('faulty-1');
    if (harm === 'empty') await (await disk.open('faulty-1')).truncate(0);
    const { fault } = (await openLogStore(disk, options)).initial;
    assert.match(fault?.reason ?? '', /found damaged earlier/, harm);
  }
});

test('a crash while a damaged log is set aside keeps both the fault and the damaged file', async () => {
  for (const share of [0, 0.5, 0.999, 1]) {
    for (let n = 1; ; n++) {
      const disk = await endings['closed in order']();
      disk.flipBit(segment, records_offset + 200, 1);
      const damaged = await disk.read(segment);
      const from = disk.count;
      disk.faults = { before: (_o, _n, at) => (at - from === n ? disk.powerOff() : undefined) };
      const died = await openLogStore(disk, options).then(
        () => false,
        () => true,
      );
      const next = disk.afterCrash(() => share);
      const store = await openLogStore(next, options);
      assert.equal(store.initial.fault?.file, segment, `call ${n}`);
      assert.deepEqual(store.initial.entries, []);
      await store.append({ ...last, commit: 0 }, [entry(1)]);
      await store.close();
      const kept = (await next.list()).filter((name) => name.startsWith('damaged-'));
      const copies = await Promise.all(kept.map((name) => next.read(name)));
      assert.ok(
        copies.some((bytes) => Buffer.compare(bytes, damaged) === 0),
        `call ${n}, share ${share}: ${kept.join()}`,
      );
      assert.equal((await openLogStore(next, options)).initial.entries.length, 1);
      if (!died) {
        assert.ok(n > 25, `only ${n} calls`);
        break;
      }
    }
  }
});

test('a failed sync is never retried, and the store refuses further writes', async () => {
  const meta = (index: number) => ({ index, term: index, configuration: configurationOf([1]) });
  const acts: Readonly<Record<string, (store: LogStore) => Promise<void>>> = {
    append: (store) => store.append(null, [entry(count + 1)]),
    'a new segment': (store) => store.append(null, [entry(count + 1), entry(count + 2)]),
    'the boundary': (store) => store.compact(meta(count), 0),
    'a snapshot': (store) => store.reset(meta(100), { term: 100, vote: 0, commit: 100 }),
  };
  let tried = 0;
  for (const [what, act] of Object.entries(acts)) {
    for (const operation of ['sync', 'sync-directory'] as const) {
      for (const code of ['EIO', 'ENOSPC'] as const) {
        for (let nth = 1; ; nth++) {
          const disk = await fresh();
          const segment_bytes = what === 'a new segment' ? records_offset + 100 : 1 << 20;
          const store = await openLogStore(disk, { segment_bytes, reserve_bytes: 4096 });
          await acknowledged(store);
          let seen = 0;
          let after_failure = 0;
          disk.faults = {
            before: (of) => {
              if (seen === nth && (of === 'sync' || of === 'sync-directory')) after_failure += 1;
              if (of === operation && seen < nth && ++seen === nth) throw diskError(code, of);
            },
          };
          const done = await act(store).then(
            () => true,
            (error: Error) => {
              assert.match(error.message, new RegExp(code));
              return false;
            },
          );
          const where = `${what}: ${operation} ${nth}, ${code}`;
          if (seen < nth) break;
          tried += 1;
          assert.deepEqual([done, after_failure], [false, 0], where);
          await assert.rejects(store.append(null, [entry(count + 1)]), new RegExp(code), where);
          disk.faults = {};
          await store.close();
          const found = await openLogStore(
            disk.afterCrash(() => 0),
            options,
          );
          assert.equal(found.initial.fault, undefined, where);
          const known = found.initial.entries.at(-1)?.index ?? found.initial.snapshot.index;
          assert.ok(known >= count, `${where}: ends at ${known}`);
        }
      }
    }
  }
  assert.ok(tried >= 20, `only ${tried} places`);
});
