import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { readFenceTest, runFenceTest } from './fence-test.ts';
import { writeWhole } from './keeper-file.ts';
import { type Guarded, Watchdog, watchdogAction } from './watchdog.ts';
import type { WatchdogDevice } from './watchdog-device.ts';

const lease = { deadline_ms: 10_000, guard_slack_ms: 2_000 };
const idle: Guarded = { present: 0, unproven: 0 };

test('the watchdog is petted after the lease and guard slack only if all guests are proven paused', () => {
  assert.equal(watchdogAction(11_999, lease, { present: 2, unproven: 1 }), 'pet');
  assert.equal(watchdogAction(12_000, lease, { present: 2, unproven: 1 }), 'starve');
  assert.equal(watchdogAction(12_000, lease, { present: 2, unproven: 0 }), 'pet');
  assert.equal(watchdogAction(12_000, lease, idle), 'idle');
});

function setUp(t: { after(fn: () => void): void }, open: () => void = () => undefined) {
  const clock = { now_ms: 1_000 };
  const did: string[] = [];
  const device: WatchdogDevice = {
    facts: { identity: 'test', timeout_ms: 1_000, time_only: '' },
    open() {
      open();
      did.push('open');
    },
    pet: () => void did.push('pet'),
    stop: () => void did.push('stop'),
  };
  const world = { guarded: idle };
  const watchdog = new Watchdog({
    device,
    now_ms: () => clock.now_ms,
    after(delay_ms, fn) {
      const timer = setTimeout(fn, delay_ms);
      return () => clearTimeout(timer);
    },
    lease: () => lease,
    guarded: () => world.guarded,
    log: (message) => did.push(message),
  });
  t.after(() => {
    world.guarded = idle;
    watchdog.tend();
  });
  const take = () => did.splice(0);
  return { clock, world, watchdog, device, take };
}

test('the watchdog runs from before the first HA-managed process until the last is gone', (t) => {
  const { clock, world, watchdog, take } = setUp(t);
  watchdog.tend();
  assert.deepEqual(take(), []);
  watchdog.begin();
  world.guarded = { present: 1, unproven: 1 };
  watchdog.tend();
  assert.deepEqual(take(), ['open', 'pet', 'pet']);
  clock.now_ms = 12_500;
  watchdog.tend();
  watchdog.tend();
  assert.match(take().join(), /^the lease has expired and [^,]*$/, 'said once, never petted');
  world.guarded = idle;
  watchdog.tend();
  assert.deepEqual(take(), ['stop']);
});

test('no HA-managed guest starts while another process has the watchdog open', (t) => {
  const { watchdog } = setUp(t, () => {
    throw new Error('EBUSY');
  });
  assert.throws(
    () => watchdog.begin(),
    /which HA-managed instances need: EBUSY; free it, or start skeind with SKEIN_WATCHDOG=none/,
  );
});

test('a failed pet of the watchdog prevents a start, but is only logged while guests run', (t) => {
  const { world, watchdog, device, take } = setUp(t);
  const pet = t.mock.method(device, 'pet');
  const fail = () => {
    throw new Error('EINVAL');
  };
  pet.mock.mockImplementationOnce(fail);
  assert.throws(() => watchdog.begin(), /which HA-managed instances need: EINVAL/);
  assert.deepEqual(take(), ['open', 'stop']);
  watchdog.begin();
  world.guarded = { present: 1, unproven: 1 };
  pet.mock.mockImplementationOnce(fail);
  watchdog.tend();
  watchdog.tend();
  assert.deepEqual(take(), ['open', 'pet', 'the watchdog did not answer, and may reset this host', 'pet']);
});

test('a fence test that cannot open the watchdog leaves it usable', (t) => {
  let busy = true;
  const { watchdog, take } = setUp(t, () => {
    if (busy) throw new Error('EBUSY');
  });
  assert.throws(() => watchdog.runOut(), /EBUSY/);
  busy = false;
  watchdog.begin();
  assert.deepEqual(take(), ['open', 'pet']);
});

test('a fence test is refused while HA-managed guests run, and only a timely reset is proof', async (t) => {
  const data_dir = mkdtempSync(join(tmpdir(), 'fence-test-'));
  t.after(() => rmSync(data_dir, { recursive: true }));
  const { clock, world, watchdog, take } = setUp(t);
  world.guarded = { present: 1, unproven: 1 };
  const run = () => runFenceTest({ watchdog, data_dir, boot: 4, now_ms: () => (clock.now_ms += 900) });
  const proof = { identity: 'test', timeout_ms: 1_000, boot: 3, lived_ms: 1_000 };
  writeWhole(join(data_dir, 'fence-test.json'), proof);
  await assert.rejects(run(), /HA-managed instances are running on this host/);
  assert.deepEqual(readFenceTest(data_dir, 4), proof, 'the former proof');
  world.guarded = idle;
  await assert.rejects(
    runFenceTest({ watchdog, data_dir: join(data_dir, 'none'), boot: 4, now_ms: () => 0 }),
    /ENOENT/,
  );
  assert.deepEqual(take(), ['open', 'pet', 'stop'], 'given up where nothing can be written down');
  await assert.rejects(run(), /did not reset this host within [\d.]+ s; its timeout is 1 s/);
  assert.deepEqual(take(), ['open', 'pet', 'stop'], 'petted once');
  assert.equal(readFenceTest(data_dir, 5), null);

  const found = { identity: 'test', timeout_ms: 5_000, boot: 4, lived_ms: 5_100 };
  writeWhole(join(data_dir, 'fence-test.json'), found);
  assert.equal(readFenceTest(data_dir, 4), null, 'the same boot');
  assert.deepEqual(readFenceTest(data_dir, 5), found);
  writeWhole(join(data_dir, 'fence-test.json'), { ...found, lived_ms: 3_900 });
  assert.equal(readFenceTest(data_dir, 5), null, 'somebody switched it off');
  writeWhole(join(data_dir, 'fence-test.json'), { ...found, lived_ms: 7_000 });
  assert.equal(readFenceTest(data_dir, 5), null, 'later than it says, or by somebody else');
});
