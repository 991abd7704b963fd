/** The rules for comparing standbys, with the real jobs and the leader's loop on fake nodes. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import { isDamaged } from '../../../config/sites/comparison.ts';
import { withInfo } from '../../../errors/error-info.ts';
import { releasedInfo } from '../../../errors/released-messages.ts';
import { part_mib } from '../../../ops/opcodes/site/verify/compare-disks.ts';
import { verifyOp } from '../../../ops/opcodes/site/verify/replica-verify.ts';
import { createFakeWorld, type FakeWorld, type Hooks } from '../../../ops/testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../../ops/testing/harness.ts';
import {
  addPrimaries,
  hearFrom,
  promote_op,
  switch_op,
  takeHandovers,
} from '../../../ops/testing/role-scenarios.ts';
import { runsOn, web } from '../../../ops/testing/scenario.ts';
import {
  addStandby,
  deliver,
  pointNumber,
  receive,
  rehearse,
  replicaOf,
  sentDisk,
} from '../../../ops/testing/standby-scenarios.ts';
import { NodeCallError } from '../../../ops/types.ts';
import { observation, reportsFor } from './exchange.ts';
import { dueTasks, type SitesView } from './leader/decide.ts';
import { createSiteLoop } from './leader/site-loop.ts';
import type { SiteWorld } from './types.ts';
import { verifyStandbys } from './verify-standbys.ts';

const instance = 'inst-web';
const verify = verifyOp('prod', instance, 1);
const day_s = 86_400;
const damage = {
  type: 'replica-damaged',
  time: 1,
  instance,
  id: pointNumber(1),
  job: 1,
  text: 'it differed',
} as const;

function world(t: TestContext, prepare: (w: FakeWorld) => void = addStandby, hooks: Hooks = {}): FakeWorld {
  const w = createFakeWorld();
  prepare(w);
  t.after(lead(w, 1, hooks).stop);
  return w;
}

function answer(w: FakeWorld, verb: string, result: unknown): void {
  w.backup_answers = { ...w.backup_answers, [verb]: result };
}

const callsOf = (w: FakeWorld, wanted: string): FakeWorld['calls'] =>
  w.calls.filter(({ verb }) => verb === wanted);
const logs = (w: FakeWorld): string => JSON.stringify(w.state.list('jobs').map(({ ops }) => ops[0]!.log));
const downgrade = (w: FakeWorld): unknown =>
  w.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 4 } });
const large_disks = {
  disks: [sentDisk(1, 2 * part_mib - 1), sentDisk(2, 8)].map((disk, at) => ({ ...disk, uuid: `disk${at}` })),
};

function due({ state }: FakeWorld, wall_s: number, more: Partial<SitesView> = {}): readonly OpInput[] {
  const tasks = dueTasks({ state, now_ms: 0, wall_s, reachable: new Set(), attempts: new Map(), ...more });
  assert.ok(tasks.every(({ priority }) => priority > 0));
  return tasks.map(({ op }) => op).filter(({ OP_ID }) => OP_ID === verify.OP_ID);
}

test('a rehearsal fails if the disks still differ after their repair', async (t) => {
  const w = world(t);
  answer(w, 'replica.verify', { differing_bytes: 1 });
  assert.match(String(await runOp(w, rehearse)), /has failed for web/);
  assert.match(replicaOf(w).rehearsal!.error!, /even after a repair/);
  assert.deepEqual([callsOf(w, 'replica.load').length, replicaOf(w).applied], [1, null]);
});

test('primary and diverged instances and unsaved disks are neither compared nor repaired', async (t) => {
  const w = world(t);
  answer(w, 'replica.verify', { differing_bytes: 1 });
  for (const change of [
    () => w.apply({ type: 'replica-promote', time: 1, instance, point: pointNumber(1), start: false }),
    () => hearFrom(w, 'prod', { epoch: 3 }),
    () => w.apply({ type: 'replicas-release', time: 1, instances: [instance] }),
    () => w.apply({ type: 'replica-seeded', time: 1, instance, saved: null }),
  ]) {
    change();
    assert.deepEqual([await runOp(w, verify), w.calls, due(w, 1e10)], [null, [], []]);
    assert.throws(() => w.apply(damage), /no longer a standby/);
  }
});

test('the background comparison is weekly, also after a wrong date, and rests between its jobs', async (t) => {
  const w = world(t);
  const { ctime } = web(w)!;
  assert.deepEqual(due(w, ctime + day_s), []);
  await runOp(w, due(w, ctime + 8 * day_s)[0]!);
  const { time } = replicaOf(w).comparison!.finished!;
  assert.deepEqual(
    [-365, -1, 6, 8].map((days) => due(w, time + days * day_s).length),
    [1, 0, 0, 1],
  );
  const attempts = new Map([['compare', { job: 1, began_ms: 0, ended_ms: 60_000, failures: 0 }]]);
  assert.deepEqual(
    [110_000, 130_000].map((now_ms) => due(w, 1e10, { attempts, now_ms }).length),
    [0, 1],
  );
  w.apply({ type: 'replica-comparison-failed', time, instance, text: 'no target' });
  assert.deepEqual(
    [60, 4_000].map((later_s) => due(w, time + later_s).length),
    [0, 1],
  );
  w.submit([verify]);
  assert.deepEqual(due(w, 1e10), []);
});

test('a large standby is compared in parts, between which points are applied', async (t) => {
  const w: FakeWorld = world(t, addStandby, {
    call({ verb, args }) {
      if (verb !== 'replica.verify' || args['id'] !== pointNumber(2) || replicaOf(w).incoming) return;
      deliver(w, 3, large_disks);
      w.submit([receive]);
    },
  });
  deliver(w, 2, large_disks);
  assert.equal(await runOp(w, receive), pointNumber(2));
  await runOp(w, rehearse);
  assert.deepEqual(
    callsOf(w, 'replica.verify').map(({ args }) =>
      ['id', 'disk', 'offset_mib', 'length_mib'].map((key) => args[key]),
    ),
    [
      [pointNumber(2), 0, 0, part_mib],
      [pointNumber(3), 0, part_mib, part_mib - 1],
      [pointNumber(3), 1, 0, 1],
      [pointNumber(3), 1, 1, 7],
    ],
  );
  assert.deepEqual([replicaOf(w).rehearsal?.error, replicaOf(w).compared], [null, undefined]);
  for (const parts of [1, 2]) {
    await runOp(w, due(w, 1e10)[0]!);
    assert.equal(replicaOf(w).comparison?.pass?.done_mib, parts * part_mib);
  }
});

for (const [how, begin] of Object.entries<(w: FakeWorld) => unknown>({
  promotion: (w) => w.submit([promote_op]),
  handover: (w) => hearFrom(w, 'prod', { role: 'standby', handover: { point: pointNumber(1), start: true } }),
}))
  test(`a ${how} cancels a comparison at once`, async (t) => {
    const reading = Promise.withResolvers<void>();
    const w = world(t, addStandby, {
      call: ({ verb }) => (verb === 'replica.verify' ? reading.promise : undefined),
    });
    const [job] = w.submit([verify]);
    await settle(w, () => callsOf(w, 'replica.verify').length > 0);
    t.after(createSiteLoop({ ...w.ports(), ask: () => assert.fail('the site is not paired') }, 1).stop);
    begin(w);
    await settle(w, () => w.job(job!).cancel_requested, 1_000);
    reading.reject(new NodeCallError('canceled', 'it was canceled'));
    await settle(w, () => ended(w, job!) && runsOn(w).length > 0, 3_000);
    assert.deepEqual([w.job(job!).status, replicaOf(w).compared], ['canceled', undefined]);
  });

test('damaged disks start only after a repair, and a damaged point does not overwrite them', async (t) => {
  let is_intact = false;
  const w = world(t, addStandby, {
    call({ verb }) {
      if (verb === 'backup.verify' && !is_intact) throw new NodeCallError('failed', 'wrong checksum');
    },
  });
  w.apply(damage);
  hearFrom(w, 'prod', { role: 'standby', handover: { point: pointNumber(1), start: true } });
  assert.match(String(await runOp(w, promote_op)), /cannot repair them.*wrong checksum/);
  assert.deepEqual([runsOn(w), callsOf(w, 'replica.load'), isDamaged(replicaOf(w))], [[], [], true]);
  is_intact = true;
  assert.equal(await runOp(w, promote_op), null);
  assert.deepEqual(
    callsOf(w, 'replica.load').map(({ args }) => args['from']),
    [null],
  );
  assert.match(logs(w), /the disks of web are damaged/);
});

test('a release warns unless the promoted disks were compared after their last transfer', async (t) => {
  for (const [ops, warns] of [
    [[receive], true],
    [[verify, receive], true],
    [[receive, verify], false],
  ] as const) {
    const [dr, prod] = [world(t), world(t, addPrimaries)];
    deliver(dr, 2);
    for (const op of [...ops, promote_op]) await runOp(dr, op);
    prod.apply(observation(prod.state, 'dr', reportsFor(dr.state, 'prod'), 1)!);
    await runOp(prod, { OP_ID: 'OP_SITE_RELEASE', site_name: 'dr', dry_run: true });
    assert.deepEqual([replicaOf(prod).role, /without comparing/.test(logs(prod))], ['diverged', warns]);
  }
});

test('at feature level 4 nothing of a comparison is stored, and a rehearsal says so', async (t) => {
  const w = world(t);
  await runOp(w, verify);
  hearFrom(w, 'prod', { epoch: 1, compared: true });
  const report = replicaOf(w).peer!;
  downgrade(w);
  await runOp(w, rehearse);
  assert.match(logs(w), /not checked below feature level 5/);
  assert.doesNotMatch(JSON.stringify(replicaOf(w)), /compar/);
  assert.deepEqual([observation(w.state, 'prod', [report], 1), due(w, 1e10)], [null, []]);
  assert.throws(() => hearFrom(w, 'prod', report), /feature level 5/);
});

test('a switch to a site that cannot compare warns, and one that has waited long sends the changes again', async (t) => {
  const prepare = (w: FakeWorld): void => {
    addPrimaries(w);
    takeHandovers(w);
  };
  const old = world(t, prepare, {
    sites: {
      verify: () =>
        Promise.reject(
          withInfo(new Error('there is no call "verify"'), releasedInfo('there is no call "verify"')),
        ),
    },
  });
  let pending = 70;
  const slow = world(t, prepare, {
    sites: { verify: async () => ({ since: 1, pending: --pending, findings: [] }) },
  });
  for (const w of [old, slow]) assert.equal(await runOp(w, switch_op), null);
  assert.match(logs(old), /cannot check the disks/);
  assert.deepEqual(
    [old, slow].map((w) => callsOf(w, 'replica.send').length),
    [2, 3],
  );
});

test('a switch can be canceled during the comparison, and its guest keeps running', async (t) => {
  let calls = 0;
  const w = world(t, addPrimaries, {
    sites: { verify: async () => ({ since: 1, pending: ++calls, findings: [] }) },
  });
  const job = w.submit([switch_op])[0]!;
  await settle(w, () => calls > 2);
  w.apply({ type: 'job-cancel', time: 1, job });
  await settle(w, () => ended(w, job), 3_000);
  assert.deepEqual([w.job(job).status, runsOn(w).length], ['canceled', 1]);
});

test('a site can have only its own standbys compared, and repeated calls add no jobs', async () => {
  const w = createFakeWorld();
  addStandby(w);
  const ports = w.ports();
  const ask = (name: string, since: number | null) =>
    verifyStandbys(
      { ...ports, env: ports } as unknown as SiteWorld,
      { ...w.state.get('sites', 'prod')!, name },
      { instances: [instance, instance], since },
    );
  assert.equal((await ask('third', null))?.pending, 0);
  await assert.rejects(ask('prod', 1e6), /has not begun/);
  await Promise.all([ask('prod', null), ask('prod', null)]);
  assert.deepEqual([(await ask('prod', null))?.pending, w.state.find('jobs', 'open').length], [1, 1]);
});

test('the last point of a switch is not compared unasked, because its guest is down', async (t) => {
  const w = world(t);
  const counts: number[] = [];
  for (const [at, awaited] of [undefined, 'running', 'stopped'].entries()) {
    w.apply({ type: 'replicas-expect-switch', time: 1, instances: [instance], expected: true });
    deliver(w, at + 2);
    answer(w, 'replica.accept', { size_bytes: 1, compact: false, awaited });
    await runOp(w, receive);
    counts.push(callsOf(w, 'replica.verify').length);
  }
  assert.deepEqual(counts, [0, 1, 1]);
});
