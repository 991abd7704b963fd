import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Alert, newAlert } from '../../../config/alerts/alert-schemas.ts';
import { limits } from '../../../config/limits.ts';
import { anInstance } from '../../../ops/testing/placement-state.ts';
import { isUndecided } from '../problems/find-problems.ts';
import type { Finding } from '../problems/problem.ts';
import { factsOf, leaderless, type Scene } from '../problems/testing/facts.ts';
import { nextOutage } from './outage.ts';
import { no_memory, review, toAlert } from './review.ts';
import { anAlert } from './testing/alerts.ts';

const warning: Finding = {
  id: 'x',
  kind: 'node-unreachable',
  severity: 'warning',
  subject: { type: 'node', name: 'n' },
  text: '',
  detail: '',
  next: '',
  command: null,
  since: null,
  alert_after_s: 60,
};
const critical: Finding = { ...warning, kind: 'node-lost', severity: 'critical', alert_after_s: 0 };
const findings: Readonly<Record<string, Finding>> = {
  w: warning,
  c: critical,
  f: { ...critical, kind: 'node-fenced' },
};

/**
 * Runs one review per character, a minute apart. A letter is a finding, `.` is no finding, `?` is undecided,
 * and `L` is no finding under a new leader. Returns `+` for each raised alert, `-` for each resolved one, and
 * `.` for no change.
 */
function play(looks: string): string {
  let memory = no_memory;
  let alerts: readonly Alert[] = [];
  const changes = [...looks].map((look, minute) => {
    const view = {
      now_ms: minute * 60_000,
      wall_s: minute * 60,
      scale: 1,
      alerts,
      isUndecided: () => look === '?',
    };
    const next = review(look === 'L' ? no_memory : memory, {
      ...view,
      findings: [findings[look] ?? []].flat(),
    });
    memory = next.memory;
    if (next.raised.length > 0) alerts = next.raised.map((alert) => anAlert('n', alert));
    if (next.resolved.length > 0) alerts = [];
    return '+'.repeat(next.raised.length) + '-'.repeat(next.resolved.length) || '.';
  });
  return changes.join('');
}

for (const [title, looks, expected] of [
  ['a short problem raises nothing', 'w.w.w.', '......'],
  ['a lasting problem is raised and resolved once', 'wwww...', '.+...-.'],
  ['a short recovery resolves nothing', 'c.c.c..', '+.....-'],
  ['only a change for the worse is sent again', 'wwcwwcff', '.++...+.'],
  ['an alert stays while its problem cannot be checked', 'c???..', '+....-'],
  ['a new leader waits before it resolves', 'c.L.', '+..-'],
  [
    'a flapping problem is resolved later each time',
    'c..c..c.....c......c......',
    '+.-+.......-+.............',
  ],
] as const)
  test(title, () => assert.equal(play(looks), expected));

test('one change is bounded in size', () => {
  const many = Array.from({ length: 600 }, (_, at) => ({
    ...critical,
    id: `${at}`,
    detail: 'x'.repeat(5000),
  }));
  const { raised } = review(no_memory, {
    now_ms: 0,
    wall_s: 9,
    scale: 1,
    findings: many,
    alerts: [],
    isUndecided: () => false,
  });
  assert.deepEqual(
    [raised.length, raised[0]?.text.length, raised[0]?.since],
    [limits.alerts_per_change, limits.alert_chars, 9],
  );
});

test('an alert is undecided while its facts are missing', () => {
  const no_report = { reports: { n2: null } };
  const instances = [anInstance('web', 'n2')];
  const cases: readonly (readonly [kind: string, type: string, name: string, Scene, boolean])[] = [
    ['pool-nearly-full', 'node', 'n2', {}, false],
    ['pool-nearly-full', 'node', 'n2', no_report, true],
    ['pool-nearly-full', 'node', 'n2', { nodes: { n2: { offline: true } } }, false],
    ['pool-nearly-full', 'node', 'removed', {}, false],
    ['certificate-expiring', 'node', 'n2', {}, true],
    ['instance-down', 'instance', 'web', { instances }, false],
    ['instance-down', 'instance', 'web', { instances, ...no_report }, true],
    ['redundancy-lost', 'cluster', 'c', { facts: { stranded: null } }, true],
  ];
  for (const [kind, type, name, scene, expected] of cases)
    assert.equal(
      isUndecided(factsOf(scene), { kind, subject: { type, name } }),
      expected,
      `${kind} ${JSON.stringify(scene)}`,
    );
});

test('one node in each part of a cluster without a quorum reports, and few in all', () => {
  const names = Array.from({ length: 200 }, (_, at) => `n${at + 1}`);
  const nodes = Object.fromEntries(names.map((name) => [name, {}]));
  const reporting = (parts: readonly (readonly string[])[], for_ms = 30_000) =>
    parts.flatMap((part) => {
      const cut = names.filter((name) => !part.includes(name));
      return part.filter((self) =>
        nextOutage(factsOf({ nodes, self, cut, facts: leaderless }), for_ms, null),
      );
    });
  const some = names.slice(0, 9);
  assert.deepEqual(reporting([some], 29_000), []);
  assert.deepEqual(reporting([some]), ['n1']);
  assert.deepEqual(reporting([some.slice(2)]), ['n3']);
  assert.deepEqual(reporting([some.slice(3)]), ['n4']);
  assert.deepEqual(reporting(some.map((name) => [name])), ['n1', 'n2', 'n3', 'n4', 'n5']);
});

test('a node without a quorum says only what it knows, once, and resolves it when a leader has stayed', () => {
  const alone = factsOf({ self: 'n3', cut: ['n1', 'n2'], facts: leaderless });
  const alert = nextOutage(alone, 30_000, null);
  assert.match(
    alert?.text ?? '',
    /1 of 3 voters .* Either the cluster has lost its quorum, or n3 is cut off/,
  );
  assert.match(
    nextOutage(factsOf({ facts: leaderless }), 30_000, null)?.text ?? '',
    /3 of 3 voters, but no leader/,
  );
  assert.equal(nextOutage(alone, 900_000, alert), null);
  const led = factsOf({ self: 'n3' });
  assert.equal(nextOutage(led, 59_000, alert), null);
  assert.deepEqual(nextOutage(led, 60_000, alert), { ...alert, serial: 2, resolved_at: led.wall_s });
  const shutting_down = factsOf({
    nodes: { n1: { returns: 'undrained' } },
    cut: ['n2', 'n3'],
    facts: leaderless,
  });
  assert.equal(nextOutage(shutting_down, 600_000, null), null);
});

test('the log accepts the alert of any finding, because one invalid alert would block all others', () => {
  const long = 'x'.repeat(limits.alert_chars + 1);
  newAlert.parse(toAlert({ ...critical, reason: 'node-down', causes: ['y'], next: long, command: long }, 1));
});
