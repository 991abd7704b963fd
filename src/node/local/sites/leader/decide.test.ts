import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fake_backup_id } from '../../../../ops/testing/fake-backups.ts';
import { createFakeWorld, type FakeWorld } from '../../../../ops/testing/fake-world.ts';
import { addPrimaries, hearFrom, switch_op } from '../../../../ops/testing/role-scenarios.ts';
import { observation, reportsFor } from '../exchange.ts';
import { dueTasks, type SitesView } from './decide.ts';
import { jobsToArchive, periodic_source, transfersInTheWay } from './make-way.ts';
import { createSiteLoop } from './site-loop.ts';

function primaries(...names: string[]): FakeWorld {
  const w = createFakeWorld();
  addPrimaries(w, names);
  return w;
}

function due({ state }: FakeWorld, more: Partial<SitesView> = {}): string {
  const view = { state, now_ms: 0, wall_s: 1_000, reachable: new Set(['dr']), attempts: new Map(), ...more };
  return dueTasks(view)
    .map(({ op }) => op['instance_name'])
    .join(' ');
}

function markSent(w: FakeWorld, name: string, time: number): void {
  const [instance, id] = [`inst-${name}`, fake_backup_id];
  w.apply({ type: 'replica-delivered', time, instance, point: { id, time, size_bytes: 1 } });
  w.apply({ type: 'replica-confirmed', time, instance, id });
}

function startTransfer(w: FakeWorld, instance_name: string): number {
  const ops = [{ OP_ID: 'OP_REPLICA_SEND', instance_name }];
  const jobs = [{ ops, priority: 10, depends: [], reason: [[periodic_source, '', 0] as const] }];
  const [job] = w.apply({ type: 'job-submit', time: 1, request_id: `send-${w.state.index}`, jobs }) as [
    number,
  ];
  w.apply({
    type: 'job-start',
    time: 1,
    job,
    locks: [{ name: `instance/${instance_name}`, exclusive: true }],
  });
  return job;
}

test('the most overdue transfers go first, and first transfers leave a place to the others', () => {
  const w = primaries(...'abcdefg');
  for (const [name, time] of Object.entries({ e: 600, f: 500, g: 900 })) markSent(w, name, time);
  assert.equal(due(w), 'a b c f');
  for (const name of 'abf') startTransfer(w, name);
  assert.equal(due(w), 'c');
});

test('nothing is sent early, to a silent site or to a diverged copy', () => {
  const w = primaries('web');
  markSent(w, 'web', 700);
  assert.deepEqual([due(w), due(w, { wall_s: 999 }), due(w, { reachable: new Set() })], ['web', '', '']);
  hearFrom(w, 'dr', { role: 'diverged', epoch: 1 });
  assert.equal(due(w), '');
});

test('the wait after a failure doubles up to five minutes', () => {
  const w = primaries('web');
  for (const [failures, now_ms] of [
    [1, 5_000],
    [3, 20_000],
    [2_000, 300_000],
  ] as const) {
    const attempts = new Map([['send inst-web 1', { job: 1, began_ms: 0, ended_ms: 0, failures }]]);
    assert.deepEqual([due(w, { attempts, now_ms: now_ms - 1 }), due(w, { attempts, now_ms })], ['', 'web']);
  }
});

test('a failed transfer is not repeated if another job has sent a newer point', () => {
  const w = primaries('web');
  const attempts = new Map([['send inst-web 1', { job: 1, began_ms: 0, ended_ms: 0, failures: 1 }]]);
  markSent(w, 'web', 989);
  assert.equal(due(w, { attempts, now_ms: 10_000 }), 'web');
  markSent(w, 'web', 995);
  assert.equal(due(w, { attempts, now_ms: 10_000 }), '');
  assert.equal(due(w, { attempts, now_ms: 300_000, wall_s: 1_290 }), 'web');
});

test('a long transfer yields to a shutdown, but not to a backup', () => {
  const w = primaries('web', 'db');
  const [job] = ['web', 'db'].map((name) => startTransfer(w, name));
  const jobs = w.submit(
    [{ OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' }],
    [{ OP_ID: 'OP_BACKUP_CREATE', instance_name: 'db', target: 'vault' }],
  );
  w.apply({ type: 'jobs-wait', time: 1, jobs, waiting: true });
  assert.deepEqual(
    [transfersInTheWay(w.state, 30), transfersInTheWay(w.state, 61)],
    [[], [{ job, waiting: jobs[0] }]],
  );
});

test("old periodic jobs are archived, and the administrator's are not", () => {
  const w = primaries('web');
  const own = w.submit([{ OP_ID: 'OP_REPLICA_SEND', instance_name: 'web' }]);
  const periodic = Array.from({ length: 25 }, () => startTransfer(w, 'web'));
  for (const job of [...own, ...periodic]) w.apply({ type: 'job-end', time: 2, job, status: 'error' });
  assert.deepEqual(jobsToArchive(w.state), periodic.slice(0, 15));
});

test('a handover is reported only when its switch no longer holds it back', () => {
  const w = primaries('web');
  markSent(w, 'web', 1);
  const [before, job] = [reportsFor(w.state, 'dr'), w.submit([switch_op])[0]!];
  const handover = { point: fake_backup_id, start: true };
  w.apply({
    type: 'replica-hand-over',
    time: 1,
    instance: 'inst-web',
    if_epoch: 1,
    ...handover,
    switch_job: job,
  });
  assert.deepEqual(reportsFor(w.state, 'dr'), before);
  w.apply({ type: 'job-cancel', time: 1, job });
  assert.deepEqual(reportsFor(w.state, 'dr')[0]!.handover, handover);
});

test('a report that is repeated costs no log entry', () => {
  const w = primaries('web');
  const reports = reportsFor(w.state, 'dr').map((report) => ({ ...report, role: 'standby' as const }));
  w.apply(observation(w.state, 'dr', reports, 1)!);
  assert.equal(observation(w.state, 'dr', reports, 2), null);
});

test('a cluster without sites gets no timer', () => {
  const unexpected = (): never => assert.fail('the loop is active');
  createSiteLoop({ ...createFakeWorld().ports(), after: unexpected, ask: unexpected }, 1).wake();
});
