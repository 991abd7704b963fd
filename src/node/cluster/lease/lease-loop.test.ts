import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_ha } from '../../../config/defaults.ts';
import type { ReplicaApi, ReplicaStatus } from '../../../consensus/api.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import type { LeaseGrant, LeaseRenewal } from '../ha/ha-types.ts';
import { createLeaseLoop } from './lease-loop.ts';

interface Asked {
  readonly member: number;
  readonly method: string;
  readonly renewal: LeaseRenewal;
  readonly signal: AbortSignal | undefined;
  grant(term?: number, index?: number): void;
  refuse(): void;
}

const live = { guests: [], os: [] } as unknown as LeaseRenewal['live'];

function createRig() {
  const env = createTestEnv();
  const asked: Asked[] = [];
  const deadlines: number[] = [];
  const rig = {
    env,
    asked,
    deadlines,
    leader: 2,
    peers: [1, 2, 3, 4],
    up: new Set([2, 3, 4]),
    applied: 100,
    term: 1,
    ha: default_ha,
    may_omit: false,
    adaptive: true,
    facts: (_thorough: boolean) => Promise.resolve(live),
    roleChanged: (): void => undefined,
  };
  const loop = createLeaseLoop({
    env,
    replica: {
      status: () => ({ leader: rig.leader, term: rig.term }) as ReplicaStatus,
      on: ((_event: 'role', handler: (role: object) => void) => {
        rig.roleChanged = () => handler({ leader: rig.leader });
        return () => undefined;
      }) as ReplicaApi['on'],
    },
    mesh: {
      isUp: (member) => rig.up.has(member),
      call: (member, method, params, options) =>
        new Promise((resolve, reject) => {
          const { renewal } = params as { renewal: LeaseRenewal };
          const { sequence, sent_at_ms } = renewal;
          options.signal?.addEventListener('abort', () => reject(new Error('given up')));
          asked.push({
            member,
            method,
            renewal,
            signal: options.signal,
            grant: (term = 1, index = 50) =>
              resolve({
                sequence,
                sent_at_ms,
                term,
                index,
                lease_ms: 10_000,
                guard_slack_ms: 2_000,
              } satisfies LeaseGrant as never),
            refuse: () => reject(new Error('no')),
          });
        }),
    },
    node_uuid: 'n1',
    boot: 1,
    self_member: 1,
    peers: () => rig.peers,
    applied: () => rig.applied,
    ha: () => rig.ha,
    facts: (thorough) => rig.facts(thorough),
    mayOmitReport: () => rig.may_omit,
    isAdaptive: () => rig.adaptive,
    setLease: (deadline_ms) => deadlines.push(deadline_ms),
    changed: () => undefined,
  });
  return Object.assign(rig, { loop });
}

test('nothing starts before the first grant, whose lease counts from when the renewal was sent', async () => {
  const rig = createRig();
  await rig.env.advance(10);
  assert.equal(rig.loop.stage(), 'suspect');
  assert.match(rig.loop.mayStart() ?? '', /no lease yet/);
  const [first] = rig.asked;
  await rig.env.advance(500);
  first!.grant();
  await rig.env.advance(0);
  assert.deepEqual(rig.deadlines, [first!.renewal.sent_at_ms + 10_000], 'from the sending');
  assert.equal(rig.loop.mayStart(), null);
  assert.equal(rig.loop.stage(), 'ok');
  rig.loop.stop();
});

test('a grant permits starts only once its Raft log index is applied on this node', async () => {
  const rig = createRig();
  await rig.env.advance(10);
  rig.applied = 49;
  rig.asked[0]!.grant(1, 50);
  await rig.env.advance(0);
  assert.match(rig.loop.mayStart() ?? '', /at entry 49/);
  rig.applied = 50;
  assert.equal(rig.loop.mayStart(), null);
  rig.loop.stop();
});

test('a node counts as catching up until its first lease permits starts, but not after its lease has expired', async () => {
  const rig = createRig();
  await rig.env.advance(10);
  assert.equal(rig.loop.isCatchingUp(), true, 'before the first grant');
  rig.applied = 49;
  rig.asked[0]!.grant(1, 50);
  await rig.env.advance(0);
  assert.equal(rig.loop.isCatchingUp(), true, 'before the entry is applied');
  rig.applied = 50;
  assert.equal(rig.loop.isCatchingUp(), false);
  await rig.env.advance(11_000);
  assert.match(rig.loop.mayStart() ?? '', /not renewed in time/);
  assert.equal(rig.loop.isCatchingUp(), false);
  rig.loop.stop();
});

test('a node whose renewal is late counts as catching up, and may start nothing meanwhile', async () => {
  const rig = createRig();
  await rig.env.advance(10);
  rig.applied = 50;
  rig.asked[0]!.grant(1, 50);
  for (const stage of ['suspect', 'pause']) {
    await rig.env.advance(0.4 * default_ha.lease_ms);
    assert.equal(rig.loop.stage(), stage);
    assert.match(rig.loop.mayStart() ?? '', /not renewed in time/);
    assert.equal(rig.loop.isCatchingUp(), true, stage);
  }
  rig.loop.stop();
});

test('a node that gets no first lease stops counting as catching up, until there is a new leader', async () => {
  const rig = createRig();
  await rig.env.advance(default_ha.lease_ms);
  assert.equal(rig.loop.isCatchingUp(), false);
  rig.leader = 3;
  rig.roleChanged();
  assert.equal(rig.loop.isCatchingUp(), true);
  rig.loop.stop();
});

test('a late grant from an older term changes nothing', async () => {
  const rig = createRig();
  await rig.env.advance(1_010);
  const [first, second] = rig.asked.filter((call) => call.method === 'lead.renew');
  second!.grant(2);
  await rig.env.advance(0);
  first!.grant(1);
  await rig.env.advance(0);
  assert.deepEqual(rig.deadlines, [second!.renewal.sent_at_ms + 10_000]);
  rig.loop.stop();
});

test('in a large cluster, each late renewal goes through one peer, and through another the next time', async () => {
  const rig = createRig();
  rig.peers = Array.from({ length: 40 }, (_, at) => at + 1);
  await rig.env.advance(1_010);
  const relays = rig.asked.filter(({ method }) => method === 'relay.renew').map(({ member }) => member);
  assert.deepEqual(relays, [3, 4]);
  rig.adaptive = false;
  rig.asked.length = 0;
  await rig.env.advance(1_000);
  assert.equal(rig.asked.filter(({ method }) => method === 'relay.renew').length, 2, 'below feature level 3');
  rig.loop.stop();
});

test('a node with a suspect lease also renews through reachable peers, until it gets a grant', async () => {
  const rig = createRig();
  rig.up.delete(4);
  await rig.env.advance(10);
  const seen = new Set(rig.asked.map((call) => `${call.method} ${call.member}`));
  assert.deepEqual([...seen].sort(), ['lead.renew 2', 'relay.renew 3']);
  rig.asked.find((call) => call.member === 3)!.grant();
  await rig.env.advance(0);
  assert.equal(rig.deadlines.length, 1);
  rig.asked.length = 0;
  await rig.env.advance(1_000);
  assert.deepEqual(
    [...new Set(rig.asked.map((call) => call.method))],
    ['lead.renew'],
    'well: only the leader',
  );
  rig.loop.stop();
});

test('calls to a hung leader are bounded, and a new leader is asked at once', async () => {
  const rig = createRig();
  await rig.env.advance(9_500);
  const open = rig.asked.filter((call) => call.member === 2 && !call.signal?.aborted);
  assert.equal(open.length, 3, 'a bounded number wait for it');
  rig.leader = 3;
  rig.asked.length = 0;
  rig.roleChanged();
  await rig.env.advance(10);
  assert.ok(rig.asked.some((call) => call.member === 3 && call.method === 'lead.renew'));
  rig.loop.stop();
  assert.ok(rig.asked.every((call) => call.signal?.aborted));
});

test('a burst of changes sends at most three renewals, and aborts none of them', async () => {
  const rig = createRig();
  await rig.env.advance(10);
  rig.asked[0]!.grant();
  for (let n = 0; n < 50; n++) {
    rig.loop.renewSoon();
    await rig.env.advance(1);
  }
  const open = rig.asked.filter((call) => call.method === 'lead.renew').slice(1);
  assert.ok(open.length <= 3 && open.length > 0);
  assert.ok(open.every((call) => !call.signal?.aborted));
  rig.loop.stop();
});

test('a node that cannot collect its status renews with its last report', async () => {
  const rig = createRig();
  rig.facts = () => Promise.reject(new Error('statfs hangs'));
  await rig.env.advance(1_000);
  rig.asked.length = 0;
  const count = rig.asked.length;
  rig.facts = () => new Promise(() => undefined);
  await rig.env.advance(3_000);
  assert.ok(rig.asked.length > count);
  assert.ok(rig.asked.every((call) => call.renewal.live === live));
  assert.match(rig.env.complaints.join(), /cannot collect the status/);
  rig.loop.stop();
});

test('a change during the collection of a report is in the next renewal', async () => {
  const rig = createRig();
  await rig.env.advance(10);
  const slow = Promise.withResolvers<LeaseRenewal['live']>();
  const fresh = { ...live, cpus: 9 };
  rig.facts = () => slow.promise;
  rig.loop.renewSoon();
  await rig.env.advance(5);
  rig.asked.length = 0;
  rig.facts = () => Promise.resolve(fresh);
  rig.loop.renewSoon();
  slow.resolve(live);
  await rig.env.advance(5);
  assert.equal(rig.asked.at(-1)!.renewal.live.cpus, 9);
  rig.loop.stop();
});

test('a report is sent until the leader of this term has it, and again when it changes', async () => {
  const rig = createRig();
  async function nextHasReport(
    answer: (call: Asked) => void = (call) => call.grant(rig.term),
  ): Promise<boolean> {
    await rig.env.advance(default_ha.renew_ms);
    const call = rig.asked.findLast(({ method }) => method === 'lead.renew')!;
    answer(call);
    await rig.env.advance(0);
    return call.renewal.live !== undefined;
  }
  rig.facts = () => Promise.resolve({ ...live });
  await rig.env.advance(10);
  await nextHasReport();
  assert.equal(await nextHasReport(), true, 'below feature level 3');
  rig.may_omit = true;
  assert.equal(await nextHasReport(), false, 'an equal report');

  rig.facts = () => Promise.resolve({ ...live, ailing: 'too hot' });
  assert.equal(await nextHasReport(() => undefined), true, 'a changed report');
  assert.equal(await nextHasReport(), true, 'it was not acknowledged');
  assert.equal(await nextHasReport((call) => call.refuse()), false);
  assert.equal(await nextHasReport(), true, 'after a refusal');
  rig.term = 2;
  assert.equal(await nextHasReport(), true, 'a new term');
  assert.equal(await nextHasReport(), false);
  rig.loop.stop();
});

test('a full report is collected for every tenth renewal, and for an urgent one', async () => {
  const rig = createRig();
  const looks: boolean[] = [];
  rig.facts = async (thorough) => {
    looks.push(thorough);
    return live;
  };
  await rig.env.advance(11 * default_ha.renew_ms + 10);
  rig.loop.renewSoon();
  assert.deepEqual(looks, [...Array(9).fill(false), true, false, true]);
  rig.loop.stop();
});

test('a shorter interval takes effect as soon as it is applied', async () => {
  const rig = createRig();
  await rig.env.advance(10);
  const renewals = () => rig.asked.filter(({ method }) => method === 'lead.renew').length;
  rig.loop.wake();
  await rig.env.advance(10);
  assert.equal(renewals(), 1);
  rig.ha = { ...default_ha, renew_ms: 200 };
  rig.loop.wake();
  await rig.env.advance(10);
  assert.equal(renewals(), 2);
  rig.loop.stop();
});

test('a lease that had expired is logged when it is renewed, even without guests', async () => {
  const rig = createRig();
  for (const wait_ms of [10, 9_000]) {
    await rig.env.advance(wait_ms);
    rig.asked.at(-1)!.grant();
  }
  await rig.env.advance(10_500);
  assert.deepEqual(rig.env.complaints, []);
  rig.asked.at(-1)!.grant();
  await rig.env.advance(0);
  assert.deepEqual(rig.env.complaints, ['the lease had expired before it was renewed {"late_ms":510}']);
  rig.loop.stop();
});

test('a node whose renewals are granted never becomes suspect, even with the longest allowed interval', async () => {
  const rig = createRig();
  rig.ha = { ...default_ha, renew_ms: 3_333 };
  for (let step = 0; step < 100; step += 1) {
    await rig.env.advance(100);
    if (step > 0) assert.equal(rig.loop.stage(), 'ok');
    for (const call of rig.asked.splice(0)) call.grant();
    await rig.env.advance(0);
  }
  rig.loop.stop();
});
