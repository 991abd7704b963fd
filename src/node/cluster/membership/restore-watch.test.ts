import assert from 'node:assert/strict';
import { test } from 'node:test';
import { damageOf, type RestoreRecord } from './restore-record.ts';
import { bootConflict, RestoreWatch, type RestoreWatchDeps } from './restore-watch.ts';

const settle = (): Promise<void> => new Promise(setImmediate);

function setUp({ guests = false, record = null as RestoreRecord | null } = {}) {
  const events: string[] = [];
  const cluster = { boot: 4, latest_boot: 4 };
  const processes = guests ? [{ name: 'guest/web', protected: false }] : [];
  const deps = {
    env: { now_ms: () => 0, log: () => undefined },
    host: {
      membership: {
        write: async (_name: string, { needs_boot }: RestoreRecord) =>
          void events.push(needs_boot ? 'stored' : 'settled'),
      },
    },
    keeper: {
      boot: 4,
      boot_id: 'own',
      processes_at_start: processes,
      list: async () => processes,
      raiseBoot: async (above: number) => void events.push(`above ${above}`),
    },
    state: { get: () => ({ boot: cluster.boot }) },
    file: { node_uuid: 'node', member: 3, generation: 1 },
    restart: () => void events.push('restart'),
  };
  const watch = new RestoreWatch(deps as unknown as RestoreWatchDeps, record);
  watch.start({
    replica: { markFaulty: () => void events.push('faulty') },
    async catchUp() {
      cluster.boot = Math.max(cluster.boot, cluster.latest_boot);
    },
  });
  return { watch, events, cluster };
}

test('only a higher number, or the same one from another boot of the kernel, conflicts', () => {
  const conflicts = (boot: number, boot_id?: string): boolean =>
    bootConflict({ boot, ...(boot_id && { machine: { id: '', boot_id } }) }, { boot: 4, boot_id: 'own' }) !==
    null;
  assert.deepEqual(
    [conflicts(3, 'other'), conflicts(4), conflicts(4, 'own'), conflicts(4, 'other'), conflicts(5, 'own')],
    [false, false, false, true, true],
  );
});

test('the finding is stored first, the new number is above the latest record, and nothing starts meanwhile', async () => {
  const { watch, events, cluster } = setUp();
  Object.assign(cluster, { boot: 5, latest_boot: 9 });
  assert.match(watch.startRefusal(null) ?? '', /old copy/);
  watch.checkBoot();
  await settle();
  assert.deepEqual(events, ['faulty', 'stored', 'above 9', 'settled', 'restart']);
  assert.match(watch.startRefusal(null) ?? '', /old copy/);
  assert.equal(watch.isVerified(), false);
  assert.match(watch.problems()[0]?.text ?? '', /restored from a backup: .* already in boot 5/);
});

test('the boot of a clone says nothing against a host that has had a lease or runs guests', async () => {
  for (const guests of [false, true]) {
    const { watch, events, cluster } = setUp({ guests });
    if (!guests) assert.equal(watch.startRefusal(null), null);
    cluster.boot = 5;
    watch.checkBoot();
    await settle();
    assert.deepEqual(events, []);
  }
});

test('a host that runs guests under an undisputed number keeps it', async () => {
  const { watch, events } = setUp({ guests: true });
  watch.found('it has lost entries');
  await settle();
  assert.deepEqual(events, ['faulty', 'stored', 'settled']);
  assert.equal(watch.startRefusal(null), null);
});

test('the next agent still replaces the number, and sets the log aside only for the same member', async () => {
  const record = { proof: 'p', member: 2, generation: 1, needs_boot: true, boot_id: 'earlier', found_ms: 0 };
  const { events } = setUp({ record });
  await settle();
  assert.deepEqual(events, ['above 4', 'settled', 'restart']);
  const isDamaged = (member: number, generation: number) =>
    damageOf(record, { member, generation }) !== undefined;
  assert.deepEqual([isDamaged(2, 1), isDamaged(3, 1), isDamaged(2, 2)], [true, false, false]);
});
