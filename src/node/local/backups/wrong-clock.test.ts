import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mergeInOrder } from '../../../config/backups/backup-dates.ts';
import type { Retention } from '../../../config/backups/backup-schedule.ts';
import { expiredBackups } from '../../../ops/opcodes/schedule/retention.ts';
import { type Catalog, entriesOf, garbageOf, positionAfter } from './catalog.ts';
import { diskFileName, type Manifest, newBackupId } from './manifest.ts';
import type { OrderHints } from './order.ts';

const today_s = Date.parse('2027-03-10T02:00Z') / 1000;
const timeOf = (day: number): number => today_s + day * 86_400;
const idOf = (day: number): string => newBackupId(timeOf(day), 'abcdef');

/** A fake backup folder. The tests identify a backup by the day on its host's clock, relative to today. */
class Folder {
  readonly manifests = new Map<string, Manifest>();

  catalog(hints: OrderHints = {}): Catalog {
    const files = new Map([...this.manifests.keys()].map((id) => [diskFileName(id, 0), 4]));
    return { folder: 'web', files, manifests: this.manifests, verifications: new Map(), hints };
  }

  /** Adds a backup without a `position`, as older releases wrote it. */
  addOld(day: number, base?: number): this {
    const earlier = base === undefined ? [] : this.manifests.get(idOf(base))!.chains[0]!;
    const chains = [[...earlier, { name: diskFileName(idOf(day), 0), size_bytes: 4 }]];
    this.manifests.set(idOf(day), { id: idOf(day), time: timeOf(day), chains } as Manifest);
    return this;
  }

  add(...days: number[]): this {
    for (const day of days) {
      const position = positionAfter(this.catalog(), timeOf(day));
      this.addOld(day).manifests.get(idOf(day))!.position = position;
    }
    return this;
  }

  order(hints?: OrderHints): readonly number[] {
    return entriesOf(this.catalog(hints)).map(({ time }) => (time - today_s) / 86_400);
  }

  kept(keep: Partial<Retention>, now_day = 0): readonly number[] {
    const backups = entriesOf(this.catalog()).map((entry) => ({ ...entry, damaged: false }));
    const rules = { last: 0, daily: 0, weekly: 0, monthly: 0, ...keep };
    const expired = expiredBackups(backups, rules, 'UTC', timeOf(now_day));
    return this.order().filter((day) => !expired.includes(idOf(day)));
  }
}

test('backups are listed and kept in the order in which they were made', () => {
  for (const wrong of [365, -3_650]) {
    const folder = new Folder().add(-2, wrong);
    assert.deepEqual(folder.kept({ last: 1 }, wrong), [wrong]);
    folder.add(-1, 0);
    for (const now_s of [today_s, timeOf(wrong)])
      assert.deepEqual(folder.order({ now_s }), [-2, wrong, -1, 0]);
    assert.deepEqual(folder.kept({ last: 1 }), [0]);
    assert.deepEqual(folder.kept({ daily: 2 }).slice(-2), [-1, 0]);
  }
});

test('a new backup follows those of an earlier release, whatever their dates', () => {
  assert.deepEqual(new Folder().addOld(-2).addOld(365, -2).add(0).kept({ last: 1 }), [0]);
  assert.deepEqual(new Folder().addOld(-2).addOld(-1).add(-3_650).order(), [-2, -1, -3_650]);
});

test('a host that is not upgraded yet can add the newest backup', () => {
  assert.deepEqual(new Folder().add(-3).addOld(-2).add(-1).addOld(0).order(), [-3, -2, -1, 0]);
  assert.deepEqual(new Folder().add(365).addOld(0, 365).order(), [365, 0]);
});

test('the backups of an earlier release are ordered by their chains, the last success, and only then the clock', () => {
  assert.deepEqual(new Folder().addOld(365).addOld(-1, 365).addOld(0, 365).order(), [365, -1, 0]);
  assert.deepEqual(new Folder().addOld(-1).addOld(-3_650, -1).order(), [-1, -3_650]);
  const full = new Folder().addOld(365).addOld(0);
  assert.deepEqual(full.order({ now_s: today_s }), [365, 0]);
  assert.deepEqual(full.order({ last_successes: new Set([idOf(0)]) }), [365, 0]);
  assert.deepEqual(full.order({ last_successes: new Set([idOf(365)]), now_s: today_s }), [0, 365]);
  assert.deepEqual(full.order({ now_s: timeOf(-3_650) }), [0, 365]);
});

test('a backup whose place is doubtful displaces no other, and is not deleted because of the clock', () => {
  const folder = new Folder().addOld(-9).addOld(365).addOld(-3, 365).addOld(-2).addOld(-1);
  assert.deepEqual(folder.kept({ last: 1 }), [-1, -3]);
  assert.deepEqual(folder.add(0).kept({ last: 2 }), [-1, -3, 0]);
  const monthly = new Folder().addOld(-90).addOld(-60).addOld(-30).addOld(0);
  assert.deepEqual(monthly.kept({ last: 1 }, -70), [-90, 0]);
});

test('a jump of the clock pushes no day or month out of the retention', () => {
  const history = [-100, -70, -40, -10, -2, -1, 0];
  const keep = { daily: 3, monthly: 4 };
  const usual = new Folder().add(...history).kept(keep);
  // Each case lists the wrong days on which backups were made. The second spans the end of a month, and the
  // third falls into a month that has backups.
  for (const wrong of [[365], [387, 388], [-69], [-3_650]]) {
    const folder = new Folder().add(...history, ...wrong);
    const lost = (kept: readonly number[]) => usual.filter((day) => !kept.includes(day));
    assert.deepEqual(lost(folder.kept(keep, wrong.at(-1))), [], `during ${wrong}`);
    assert.deepEqual(lost(folder.add(0.5).kept(keep)), [], `after ${wrong}`);
    assert.deepEqual(folder.add(1, 2, 3, 4).kept({ daily: 3 }, 4), [2, 3, 4]);
  }
  assert.deepEqual(new Folder().add(-1_460, -1_095, -730, -365, 0).kept({ monthly: 2 }), [-365, 0]);
});

test('the files of a deleted backup from the future are garbage', () => {
  const catalog = { ...new Folder().add(365).catalog(), manifests: new Map() };
  assert.deepEqual(garbageOf(catalog, today_s), [diskFileName(idOf(365), 0)]);
});

test('the backups of several targets are merged by the Raft log, or else by plausible dates', () => {
  const made = (day: number, index?: number) => ({
    time: timeOf(day),
    ...(index && { log: { cluster_uuid: 'a', index } }),
  });
  const [first, second, third] = [made(365, 1), made(0, 2), made(-365, 3)];
  assert.deepEqual(mergeInOrder([[first, third], [second]]), [first, second, third]);
  assert.deepEqual(mergeInOrder([[second], [made(365)]], today_s), [made(365), second]);
});
