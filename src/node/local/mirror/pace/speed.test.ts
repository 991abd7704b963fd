import assert from 'node:assert/strict';
import test from 'node:test';
import { leftText } from '../../../../text/resync-progress.ts';
import { areDisksIdle, first_pace, nextPace, speedLimit } from './speed.ts';
import { createTimeLeft } from './time-left.ts';

const mib = 1 << 20;
const [rate, fastest] = [60 * mib, 1000 * mib];

/** Returns the MiB per second that a job reads and sends in 100 s. */
function speeds(differingShare, is_idle = true, guest_bytes_s = 0) {
  let [pace, read, sent] = [first_pace, 0, 0];
  for (let step = 0; step < 1000; step++) {
    const bytes = (speedLimit(pace, rate, is_idle) || fastest) / 10;
    const differing = bytes * differingShare(step);
    const sample = {
      elapsed_ms: 100,
      sent_bytes: differing + guest_bytes_s / 10,
      matched_bytes: bytes - differing,
    };
    pace = nextPace(pace, sample, rate, is_idle);
    read += bytes;
    sent += differing;
  }
  return [read, sent].map((bytes) => Math.round(bytes / mib / 100));
}

test('equal data is read at full speed, and different data at the rate', () => {
  assert.deepEqual(
    speeds(() => 0),
    [999, 0],
  );
  assert.deepEqual(
    speeds(() => 1),
    [60, 60],
  );
});

test('no mixture makes it send more than the rate', () => {
  for (const share of [() => 0.1, () => 0.49, (step) => step % 2, (step) => Number(step % 50 > 0)])
    assert.ok(speeds(share)[1] <= 61, String(share));
});

test('beside a busy guest it reads at the rate, however much the guest writes', () => {
  assert.deepEqual(
    speeds(() => 0, false),
    [60, 0],
  );
  assert.deepEqual(
    speeds(() => 1, false, 200 * mib),
    [60, 60],
  );
});

test('the bytes and the requests of any guest count as use of the disks', () => {
  const guest = (run, read_bytes, writes) => ({
    run,
    disks: [{ read_bytes, written_bytes: 0, requests: { reads: 0, writes } }],
  });
  const isIdle = (...now) => areDisksIdle([guest(1, 900 * mib, 900), guest(2, 0, 0)], now, 1000);
  assert.equal(isIdle(guest(1, 901 * mib, 920), guest(2, 0, 0)), true);
  assert.equal(isIdle(guest(2, 9 * mib, 0)), false);
  assert.equal(isIdle(guest(3, 0, 200)), false);
});

test('the time left leaves out holes, and is not given without progress', () => {
  let now_s = 0;
  const estimate = createTimeLeft(
    () => now_s * 1000,
    (disk) => (disk === 'sparse' ? (600 - 10 * now_s) * mib : undefined),
  );
  const texts = () => {
    const left_bytes = (6100 - 10 * now_s) * mib;
    return estimate([
      { disk: 'full', left_bytes },
      { disk: 'sparse', left_bytes },
      { disk: 'stuck', left_bytes: mib },
    ]).map((one) => leftText([one]));
  };
  assert.deepEqual(texts(), ['6100 MiB left', '6100 MiB left', '1 MiB left']);
  now_s = 10;
  assert.deepEqual(texts(), ['6000 MiB left, about 10 min', '6000 MiB left, about 50 s', '1 MiB left']);
});

test('the time left is not estimated from the pause between two bursts', () => {
  for (const pause_s of [4, 100]) {
    let now_s = 0;
    const estimate = createTimeLeft(
      () => now_s * 1000,
      () => undefined,
      () => 2000 * pause_s,
    );
    const ratios = [];
    for (; now_s < 5 * pause_s; now_s += 1) {
      // The first observation sees the last MiB of a burst.
      const left_mib = now_s === 0 ? 201 : 200 - 16 * Math.floor(now_s / pause_s);
      const [{ left_s }] = estimate([{ disk: 'slow', left_bytes: left_mib * mib }]);
      if (left_s !== undefined) ratios.push(left_s / ((left_mib / 16) * pause_s));
    }
    assert.ok(ratios.length > 0 && ratios.every((ratio) => ratio > 0.5 && ratio < 2), String(ratios));
  }
});
