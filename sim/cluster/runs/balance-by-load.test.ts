/** Tests automatic balancing by load with whole agents. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Load, LoadedCluster } from './loaded-cluster.ts';

/** Hours of virtual time are slow, so each run takes one of three seeds. */
const seed = 1 + (Number(process.env['SKEIN_TEST_SEED'] ?? 0) % 3);
const even = [1, 2, 3].map(() => [4, 4, 4, 4]);
const busyA: Load = (guest) => (guest.startsWith('a') ? 3.8 : 0.05);

async function started(hosts: readonly number[][], migrations_fail = 0): Promise<LoadedCluster> {
  const run = new LoadedCluster(seed, (next) => void setImmediate(next), migrations_fail);
  await run.start(hosts);
  return run;
}

test(`it settles under steady load, and the score does not undo that (seed ${seed})`, async () => {
  const run = await started(even);
  // The score would refill n1, but any further guest would make it nearly busy.
  const load: Load = (guest) => (guest.startsWith('a') ? 3.8 : 1.2);
  await run.pass(14, load);
  const moves = run.attempts.size;
  const on = Map.groupBy(['a0', 'a1', 'a2', 'a3'], (guest) => run.hostOf(guest));
  assert.ok(on.values().every(({ length }) => length <= 2));
  assert.equal(moves, 2);
  assert.match(JSON.stringify(run.state.list('jobs')), /because guests use 9\d % of the CPUs of n1/);
  await run.pass(62, load);
  assert.equal(run.attempts.size, moves);
});

test(`low load, peaks and stale samples move nothing (seed ${seed})`, async () => {
  const run = await started(even);
  const low: Load = (guest) => (guest.startsWith('a') ? 1.5 : 0);
  await run.pass(11, low);
  // The mean of ten minutes is above the limit.
  await run.pass(16, (guest, host, minute) => (minute % 10 < 5 ? busyA : low)(guest, host, minute));
  await run.pass(4, low);
  await run.pass(12, (guest, host, minute) => (minute < 6 ? busyA(guest, host, minute) : null));
  assert.equal(run.attempts.size, 0);
});

test(`no guest moves twice in an hour, as load and lead shift and migrations fail (seed ${seed})`, async () => {
  const run = await started(even, 0.25);
  const leaders = new Set<string>();
  for (let round = 0; round < 7; round++) {
    // The load follows the guest that has moved last, which makes it the best one to move again.
    const last = [...run.attempts.values()].at(-1)?.guest ?? 'a0';
    const beside = run.state
      .list('instances')
      .map(({ name }) => name)
      .filter((name) => run.hostOf(name) === run.hostOf(last));
    await run.pass(12, (guest) => (guest === last ? 7 : beside.includes(guest) ? 8 / beside.length : 0));
    const { host, member } = run.cluster.leader()!;
    leaders.add(host.name);
    host.crashAgent();
    await run.cluster.until(
      'a new leader',
      60_000,
      () => (run.cluster.leader()?.member ?? member) !== member,
    );
  }
  assert.ok(leaders.size > 1 && run.attempts.size >= 5, `${run.attempts.size} moves`);
  for (const [guest, own] of Map.groupBy(run.attempts.values(), ({ guest }) => guest))
    for (const [at, { time_s }] of own.slice(1).entries())
      assert.ok(time_s - own[at]!.time_s >= 3_600, `${guest} moved twice`);
});

test(`a busy guest stays if its move would break N+1 (seed ${seed})`, async () => {
  // Only n2 could take over c0, and only as long as it gets no guest of n1.
  const run = await started([[14, 14, 14], [14], [40]]);
  const load: Load = (guest) => ({ b0: 0, c0: 8 })[guest] ?? 4;
  await run.pass(13, load);
  assert.doesNotMatch(JSON.stringify(await run.finish({ OP_ID: 'OP_CLUSTER_VERIFY' })), /ENODEN1/);
  assert.equal(run.attempts.size, 0);
  await run.finish({ OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'b0' });
  await run.pass(3, load);
  assert.equal(run.attempts.size, 1);
});
