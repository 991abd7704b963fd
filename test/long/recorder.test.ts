import assert from 'node:assert/strict';
import test from 'node:test';
import { missingRecords, record, record_disk_mib, recordOffset } from './record-guest.ts';
import { Judge } from './recorder.ts';

/**
 * Feeds console lines to a new judge. In `n1 A 5`, the guest on n1 acknowledges record 5. `F` reports the
 * last record found at boot.
 */
function judged(lines: readonly string[], excused: readonly string[] = []): Judge {
  const judge = new Judge();
  for (const name of excused) judge.excused.add(name);
  const last = new Map<string, number>();
  for (const line of lines) {
    const [source = '', word = '', n = ''] = line.split(' ');
    judge.hear(source, word, Number(n), last.get(source) ?? null);
    last.set(source, Number(n));
  }
  return judge;
}

test('a guest that goes on after its last record, here or elsewhere, started anew or sent, is as it should be', () => {
  const judge = judged([
    'n1 F 0',
    'n1 A 1',
    'n1 A 2',
    'n2 F 3',
    'n2 A 4',
    'n3 A 5',
    'n3 F 5',
    'n3 A 6',
    'n1 A 7',
  ]);
  assert.deepEqual(judge.breaches, []);
  assert.equal(judge.acknowledged, 7);
});

test('a lost record, one that is acknowledged twice, one that is left out: each is named', () => {
  assert.match(judged(['n1 A 7', 'n2 F 6']).breaches[0]!, /n2 begins after record 6: record 7 is lost/);
  assert.match(judged(['n1 A 7', 'n2 A 8', 'n1 A 8']).breaches[0]!, /n1 acknowledges record 8 again.*by n2/);
  assert.match(judged(['n1 A 7', 'n1 A 9']).breaches[0]!, /n1 acknowledges record 9 after 7/);
  const late = judged(['n1 A 7', 'n2 A 8', 'n1 A 8'], ['n1']);
  assert.deepEqual([late.breaches, late.late], [[], 1]);
});

test('a disk that lacks a record, or has an older or a torn one in its place, is told', () => {
  const disk = Buffer.alloc(record_disk_mib << 20);
  const around = 1 << 18;
  const put = (n: number): void => void record(n).copy(disk, recordOffset(n));
  for (let n = 1; n <= 1500; n += 1) put(around + n);
  assert.deepEqual(missingRecords(disk, around + 1490), [], 'later ones are as good');
  put(1400);
  disk[recordOffset(1300) + 300]! ^= 1;
  assert.deepEqual(missingRecords(disk, around + 1500), [around + 1300, around + 1400]);
  const last = [1300, 1400, 1501, 1502].map((n) => around + n);
  assert.deepEqual(missingRecords(disk, around + 1502), last);
});
