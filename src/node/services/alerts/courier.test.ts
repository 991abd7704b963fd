/** Tests the courier, which delivers alerts to their targets, with the real replicated state. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Alert, NewAlert } from '../../../config/alerts/alert-schemas.ts';
import type { Command } from '../../../config/commands.ts';
import { limits } from '../../../config/limits.ts';
import { createState } from '../../../config/store/state.ts';
import { apply, cluster, group, node, now } from '../../../config/testing/fixtures.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { Courier } from './courier.ts';
import { alertMessage } from './message.ts';
import { aNewAlert, anAlert, aTarget } from './testing/alerts.ts';

const short = ({ subject, resolved_at }: Alert): string =>
  `${resolved_at === null ? '+' : '-'}${subject.name}`;

function world(...targets: readonly ReturnType<typeof aTarget>[]) {
  const [env, state] = [createTestEnv(), createState()];
  const run = (command: Command) => assert.ok(apply(state, command).ok, command.type);
  const feature_level = targets.some(({ format }) => format) ? 4 : 3;
  run({ type: 'cluster-init', time: now, cluster: { ...cluster, feature_level }, group, node });
  for (const target of targets) run({ type: 'alert-target-add', time: now, target });
  const faults = new Map<string, 'refuses' | 'hangs' | 'no record'>();
  const attempts: string[] = [];
  const newCourier = () =>
    new Courier({
      env,
      gather_ms: 10_000,
      async send({ name }, alerts) {
        attempts.push(`${name} ${alerts.map(short).join('')}`);
        if (faults.get(name) === 'refuses') throw new Error('refused');
        if (faults.get(name) === 'hangs') await new Promise(() => undefined);
      },
      async record({ name, uuid }, serial, sent) {
        if (faults.get(name) === 'no record') throw new Error('no quorum');
        run({ type: 'alerts-delivered', time: now, uuid, serial, sent });
      },
    });
  let courier = newCourier();
  return {
    state,
    faults,
    run,
    failures: () => courier.failures(),
    newLeader() {
      courier = newCourier();
    },
    change: (raised: readonly NewAlert[], ...names: readonly string[]) =>
      run({ type: 'alerts-change', time: now, raised, resolved: names.map((name) => aNewAlert(name).id) }),
    /** Advances the clock, and returns the delivery attempts that were made meanwhile. */
    async pass(seconds: number) {
      for (let left = seconds; left > 0; left -= 5) {
        courier.look(state.list('alert_targets'), state.list('alerts'), 1);
        await env.advance(5_000);
      }
      return attempts.splice(0);
    },
  };
}

test('changes that follow each other give one message, and the state is then left alone', async () => {
  const { change, pass, state } = world(aTarget('a'));
  change([aNewAlert('n1')]);
  assert.deepEqual(await pass(5), []);
  change([aNewAlert('n2')]);
  assert.deepEqual(await pass(20), ['a +n1+n2']);
  const { index } = state;
  assert.deepEqual([await pass(100), state.index], [[], index]);
  change([], 'n1');
  assert.deepEqual([await pass(20), state.list('alerts').map(short)], [['a -n1'], ['+n2']]);
});

test('Alertmanager gets the active alerts every minute, also from a new leader, without log entries', async () => {
  const { change, pass, state, newLeader } = world({ ...aTarget('a'), format: 'alertmanager' });
  change([aNewAlert('n1'), aNewAlert('n2')]);
  assert.deepEqual(await pass(15), ['a +n1+n2']);
  const { index } = state;
  assert.deepEqual([await pass(120), state.index], [['a +n1+n2', 'a +n1+n2'], index]);
  change([], 'n1');
  assert.deepEqual(await pass(40), ['a -n1+n2']);
  newLeader();
  assert.deepEqual(await pass(5), ['a +n2']);
  change([], 'n2');
  assert.deepEqual(await pass(300), ['a -n2']);
});

test('a format needs feature level 4', () => {
  const target = { ...aTarget('a'), format: 'ntfy' };
  assert.match(
    JSON.stringify(apply(world().state, { type: 'alert-target-add', time: now, target })),
    /needs feature level 4/,
  );
});

test('changes that never stop are still sent', async () => {
  const { change, pass } = world(aTarget('a'));
  const sent: string[] = [];
  for (let at = 0; at < 14; at++) {
    change([aNewAlert(`n${at}`)]);
    sent.push(...(await pass(5)));
  }
  assert.equal(sent.length, 1);
});

test('a dead target is retried with backoff, delays no other, and learns from a new leader what it missed', async () => {
  const { change, pass, faults, failures, newLeader, state } = world(
    aTarget('a'),
    aTarget('b'),
    aTarget('c'),
  );
  faults.set('a', 'hangs').set('b', 'refuses');
  change([aNewAlert('n1')]);
  assert.deepEqual(await pass(15), ['a +n1', 'b +n1', 'c +n1']);
  assert.equal((await pass(300)).length, 5);
  assert.deepEqual(failures(), [['u-b', { error: 'refused', attempts: 6, retry_in_s: 10 }]]);
  change([], 'n1');
  newLeader();
  faults.clear();
  assert.deepEqual([await pass(60), state.count('alerts')], [['a -n1', 'b -n1', 'c -n1'], 0]);
});

test('a message whose record failed is repeated only by a new leader', async () => {
  const { change, pass, faults, newLeader } = world(aTarget('a'));
  faults.set('a', 'no record');
  change([aNewAlert('n1')]);
  assert.deepEqual(await pass(100), ['a +n1']);
  newLeader();
  assert.deepEqual(await pass(100), ['a +n1']);
});

test('a target gets nothing below its severity, and holds nothing back', async () => {
  const { change, pass, state } = world(aTarget('a', 'critical'));
  change([{ ...aNewAlert('n1'), severity: 'warning' }]);
  change([], 'n1');
  assert.deepEqual(
    [await pass(20), state.count('alerts'), state.get('alert_targets', 'a')?.sent_at],
    [[], 0, null],
  );
});

test('the table is bounded while a target is dead, and is emptied with the last target', () => {
  const { change, state, run } = world(aTarget('a'));
  for (let round = 0; round <= limits.alerts / limits.alerts_per_change; round++) {
    const names = Array.from({ length: limits.alerts_per_change }, (_, at) => `n${round}-${at}`);
    change(names.map(aNewAlert));
    if (round === 1) change([], ...names);
  }
  assert.equal(state.count('alerts'), limits.alerts);
  assert.ok(state.list('alerts').every(({ resolved_at }) => resolved_at === null));
  assert.ok(
    !apply(state, { type: 'alerts-change', time: now, raised: [aNewAlert('more')], resolved: [] }).ok,
  );
  run({ type: 'alert-target-remove', time: now, name: 'a' });
  assert.equal(state.count('alerts'), 0);
});

test('a mass failure is one short message that begins with its cause', () => {
  const guests = Array.from({ length: 4000 }, (_, at) =>
    anAlert(`g${at}`, { kind: 'instance-down', subject: { type: 'instance', name: `g${at}` } }),
  );
  const alerts = [anAlert('n2', { resolved_at: 60 }), ...guests, anAlert('n1.example.org')];
  const { subject, body, fields } = alertMessage({ cluster: 'prod', node: 'n3', time: 0 }, alerts);
  assert.equal(subject, '[prod] CRITICAL: Node n1.example.org is down (and 4000 more problems, 1 resolved)');
  assert.match(
    body,
    /3992 more alerts:\n {2}CRITICAL instance-down: g9, .* and 3981 more\n {2}RESOLVED node-lost: n2\n/,
  );
  assert.ok(body.length < 2000);
  assert.deepEqual([fields['status'], fields['alerts_omitted']], ['firing', 3902]);
});

test('a repaired target gets what it is still owed without the backoff, and a concurrent change is refused', async () => {
  const target = { ...aTarget('a'), format: 'teams' } as const;
  const { change, pass, faults, run, state } = world(target);
  change([aNewAlert('n1'), aNewAlert('n2')]);
  await pass(60);
  faults.set('a', 'refuses');
  change([], 'n1');
  await pass(400);
  faults.clear();
  const repair: Command = {
    type: 'alert-target-set',
    time: now,
    target: { ...target, uuid: 'new' },
    replaces: target.uuid,
  };
  run(repair);
  assert.deepEqual(await pass(15), ['a -n1']);
  assert.ok(!apply(state, repair).ok);
});
