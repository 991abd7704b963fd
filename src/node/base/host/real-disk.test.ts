import assert from 'node:assert/strict';
import {
  constants,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { bootstrapLog, configurationOf, openLogStore } from '../../../consensus/index.ts';
import { scanSegment } from '../../../consensus/log/segment.ts';
import { openRealDisk } from './real-disk.ts';

/** For each open descriptor of a file in `directory`, whether it has O_DSYNC. */
function descriptors(directory: string): readonly boolean[] {
  return readdirSync('/proc/self/fd').flatMap((fd) => {
    try {
      if (!readlinkSync(`/proc/self/fd/${fd}`).startsWith(`${directory}/`)) return [];
    } catch {
      // This was the descriptor that listed the folder, and it has been closed since.
      return [];
    }
    const flags = /flags:\s*(\d+)/.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'))?.[1] ?? '';
    return [(Number.parseInt(flags, 8) & constants.O_DSYNC) !== 0];
  });
}

test('a burst uses O_DSYNC, and writes the slot for each vote and at its end', {
  timeout: 60_000,
}, async (t) => {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'skein-real-disk-')));
  t.after(() => rmSync(directory, { recursive: true }));
  const disk = await openRealDisk(directory);
  await bootstrapLog(disk, configurationOf([1]));
  let syncs = 0;
  const open = async (name: string) => {
    const file = await disk.open(name);
    return { ...file, sync: () => file.sync().then(() => void syncs++) };
  };
  let endBurst = (): void => undefined;
  const after = (_delay_ms: number, act: () => void) => {
    endBurst = act;
    return () => undefined;
  };
  const log = await openLogStore({ ...disk, open }, { reserve_bytes: 0, room_bytes: 8192, after });
  const steps = [
    { term: 1, vote: 0, syncs: 1 },
    { term: 1, vote: 0, syncs: 0 },
    { term: 1, vote: 2, syncs: 1 },
    { term: 2, vote: 2, syncs: 1 },
    { term: 2, vote: 2, syncs: 0, ends_burst: true },
    { term: 2, vote: 2, syncs: 1 },
    { term: 2, vote: 2, syncs: 0, ends_burst: true },
  ];
  const isConfirmed = async (): Promise<boolean> => {
    const { slot, end } = scanSegment(await disk.read('segment-0000000001'));
    return slot?.durable_end === end;
  };
  for (const [at, step] of steps.entries()) {
    const { term, vote } = step;
    syncs = 0;
    await log.append({ term, vote, commit: at }, [
      { index: at + 1, term, kind: 'command', data: Uint8Array.of(at) },
    ]);
    assert.equal(syncs, step.syncs, `batch ${at}`);
    if (step.ends_burst !== true) continue;
    assert.equal(await isConfirmed(), false);
    endBurst();
    while (!(await isConfirmed())) t.signal.throwIfAborted();
  }
  assert.deepEqual(descriptors(directory).toSorted(), [false, true]);
  await log.close();
  assert.deepEqual(descriptors(directory), []);

  const again = await openLogStore(disk, { reserve_bytes: 0 });
  await again.close();
  assert.deepEqual(again.initial.hard_state, { term: 2, vote: 2, commit: 6 });
  assert.deepEqual(
    again.initial.entries.map(({ data }) => data[0]),
    [0, 1, 2, 3, 4, 5, 6],
  );
});
