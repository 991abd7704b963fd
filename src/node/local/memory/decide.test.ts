import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decide, type Guest, type Host, hold_ms, spareOf } from './decide.ts';

const now_ms = 1_000_000;

/** Returns a guest that has 4096 MiB by default, and would be comfortable with 1344 MiB. */
function guest(uuid: string, changes: Partial<Guest> = {}): Guest {
  const size_mib = changes.target_mib ?? 4096;
  return {
    uuid,
    state: 'working',
    is_pinned: false,
    migration: null,
    priority: 0,
    shrunk_ms: 0,
    least_mib: 512,
    most_mib: 4096,
    target_mib: size_mib,
    size_mib,
    resident_mib: size_mib,
    used_mib: 1024,
    ...changes,
  };
}

function host(spare_mib: number, guests: readonly Guest[], changes: Partial<Host> = {}): Host {
  const capacity_mib = spare_mib - spareOf({ capacity_mib: 0, guests });
  return { now_ms, capacity_mib, guests, may_shrink: true, shrunk_ms: 0, waiting: null, ...changes };
}

const targets = (given: Host) =>
  Object.fromEntries(decide(given).changes.map(({ uuid, to_mib }) => [uuid, to_mib]));
const waiting = (least_mib: number, most_mib: number) => ({
  waiting: { least_mib, most_mib, since_ms: now_ms },
});

test('idle memory is taken first, by priority, and used memory only down to the minimum', () => {
  const guests = [guest('first', { priority: -1 }), guest('idle'), guest('busy', { used_mib: 4000 })];
  assert.deepEqual(Object.keys(targets(host(-1000, guests))), ['first']);
  assert.deepEqual(targets(host(-4000, guests)), { first: 1344, idle: 2807 });
  assert.deepEqual(targets(host(-6000, guests)), { first: 816, idle: 1344 });
  assert.deepEqual(targets(host(-12_000, guests)), { first: 512, idle: 512, busy: 512 });
});

test('guests that are pinned, migrating, fixed or unproven are never shrunk, and none is while the policy is off', () => {
  const guests = [
    guest('pinned', { state: 'manual', is_pinned: true }),
    guest('leaving', { migration: 'out' }),
    guest('fixed', { state: 'fixed' }),
    guest('stuck', { state: 'not-following' }),
  ];
  assert.deepEqual(targets(host(-4000, guests)), {});
  assert.deepEqual(targets(host(-4000, [guest('a')], { may_shrink: false })), {});
});

test('memory that is on its way is not asked for twice, and no guest starts on it', () => {
  const guests = [guest('a', { target_mib: 2000, size_mib: 4096 })];
  assert.deepEqual(decide(host(0, guests, waiting(1000, 2000))), { changes: [], granted_mib: null });
});

test('a start gets what is free, and takes used memory only for its minimum', () => {
  const busy = [guest('a', { used_mib: 4000 })];
  assert.deepEqual(decide(host(3000, busy, waiting(1000, 2000))), { changes: [], granted_mib: 2000 });
  assert.deepEqual(decide(host(1500, busy, waiting(1000, 2000))), { changes: [], granted_mib: 1468 });
  assert.deepEqual(targets(host(500, busy, waiting(1000, 2000))), { a: 3564 });
});

test('a booting guest claims its maximum, but others give up used memory only for what it touches', () => {
  const booting = (resident_mib: number) => [
    guest('new', { state: 'booting', target_mib: 1024, size_mib: 4096, resident_mib }),
    guest('busy', { used_mib: 4000 }),
  ];
  assert.equal(decide(host(-3000, booting(100), waiting(512, 512))).granted_mib, null);
  assert.deepEqual(targets(host(-3000, booting(100))), {});
  assert.deepEqual(targets(host(-3000, booting(4096))), { busy: 1064 });
});

test('memory returns only after a pause and beyond a margin, also when the policy is off', () => {
  const guests = [guest('a', { target_mib: 2000 }), guest('last', { target_mib: 2000, priority: 1 })];
  assert.deepEqual(targets(host(80, guests)), {});
  assert.deepEqual(targets(host(1064, guests, { shrunk_ms: now_ms - hold_ms + 1 })), {});
  assert.deepEqual(targets(host(1064, guests, { may_shrink: false })), { last: 3000 });
  assert.deepEqual(targets(host(9000, guests)), { a: 4096, last: 4096 });
});

test('a guest that runs out of memory gets it from an idle one', () => {
  const cramped = guest('cramped', { target_mib: 1100 });
  assert.deepEqual(targets(host(32, [cramped, guest('idle')])), { idle: 3820 });
  assert.deepEqual(targets(host(308, [cramped, guest('idle', { target_mib: 3820 })])), { cramped: 1344 });
});

test('from any state, guests stay within their bounds, grow only into spare memory, and come to rest', () => {
  let seed = 1;
  const draw = (below: number): number => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % below;
  };
  for (let run = 0; run < 1000; run += 1) {
    const guests = Array.from({ length: 1 + draw(6) }, (_, at) => {
      const sizes = { least_mib: 128 + draw(2000), target_mib: 128 + draw(3968) };
      return guest(`g${at}`, { ...sizes, priority: draw(3), used_mib: draw(5) ? draw(4096) : undefined });
    });
    let now = host(draw(8000) - 4000, guests);
    for (let round = 0; ; round += 1) {
      const changes = targets(now);
      if (Object.keys(changes).length === 0) break;
      assert.ok(round < 12, `run ${run} does not come to rest: ${JSON.stringify(now)}`);
      const after = now.guests.map((one) => {
        const mib = changes[one.uuid] ?? one.target_mib;
        assert.ok(
          Number.isInteger(mib) && mib <= one.most_mib && mib >= Math.min(one.least_mib, one.target_mib),
        );
        return { ...one, target_mib: mib, size_mib: mib, resident_mib: mib };
      });
      assert.ok(spareOf({ ...now, guests: after }) >= Math.min(0, spareOf(now)));
      now = { ...now, guests: after };
    }
  }
});
