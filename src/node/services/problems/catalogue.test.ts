import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aDisk, anInstance, aReport } from '../../../ops/testing/placement-state.ts';
import { type Runbook, runbooks } from '../../../text/runbook-pages.ts';
import { runAtOnce } from '../../base/api/paced.ts';
import { createContext } from '../query/context.ts';
import { InstanceRow } from '../query/instance-row.ts';
import { entries } from './catalogue.ts';
import { findProblems, isUndecided, kinds } from './find-problems.ts';
import { problemsByInstance } from './instance-view.ts';
import { factsOf, now_s, type Scene } from './testing/facts.ts';
import { verifyCluster } from './verify-view.ts';

const storage = (found) => ({
  inspection: { storage: { time: now_s - 7, orphan_files: [], missing_disks: [], free_mib: {}, ...found } },
  wall_s: now_s,
});
const setup = (found) => ({
  inspection: { setup: { time: now_s, hypervisors: {}, state_hash_at: { index: 1, hash: 'a' }, ...found } },
});
const lacks = (found) => setup({ lacks: { links: [], os: [], oob_programs: [], ...found } });
const on = (name: string, report, guests = []): Scene => ({ reports: { [name]: aReport(report, guests) } });
const stopped = (changes = {}) => anInstance('vm', 'n1', { admin_state: 'down', ...changes });
const mirrored = (nodes: string[], in_sync = nodes): Scene => ({
  instances: [stopped({ disks: ['d-a'] })],
  disks: [{ ...aDisk('a', 'vm', 64), mirror: { nodes, in_sync, epoch: 1, since: 1 } }],
});
const nic = { mac: 'aa:00:00:00:00:01', nicparams: {} };

/** Each row has the kind, the line of `cluster verify` up to its text, and a scene with that problem. */
const cases: readonly (readonly [string, string, Scene])[] = [
  [
    'disk-missing',
    'ERROR EINSTANCEMISSINGDISK node n1',
    {
      instances: [stopped()],
      ...on('n1', storage({ missing_disks: [{ instance: 'vm', disk: 'disk/0', path: '/d' }] })),
    },
  ],
  ['volume-orphaned', 'WARNING ENODEORPHANLV node n2', on('n2', storage({ orphan_files: ['/dev/vg/x'] }))],
  [
    'storage-full',
    'ERROR ENODEFILESTORAGEPATHS node n2',
    on('n2', storage({ free_mib: { '/srv/disks': 3 } })),
  ],
  ['replica-missing', 'WARNING EINSTANCEFAULTYDISK instance vm', mirrored(['u-n1'])],
  ['replica-out-of-sync', 'WARNING EINSTANCEFAULTYDISK instance vm', mirrored(['u-n1', 'u-n2'], ['u-n1'])],
  [
    'replica-unreachable',
    'WARNING EINSTANCEFAULTYDISK instance vm',
    { ...mirrored(['u-n1', 'u-n4']), nodes: { n4: { offline: true } } },
  ],
  ['guest-orphaned', 'ERROR ENODEORPHANINSTANCE node n2', on('n2', {}, [['ghost', 1]])],
  [
    'instance-misplaced',
    'ERROR EINSTANCEWRONGNODE instance vm',
    { instances: [stopped()], ...on('n2', {}, [['vm', 1]]) },
  ],
  [
    'instance-not-stopped',
    'ERROR EINSTANCEDOWN instance vm',
    { instances: [stopped()], ...on('n1', {}, [['vm', 1]]) },
  ],
  [
    'instance-unknown',
    'ERROR EINSTANCEBADNODE instance vm',
    { instances: [anInstance('vm', 'n4')], nodes: { n4: { offline: true } } },
  ],
  [
    'mac-duplicated',
    'ERROR ECLUSTERCFG instance vm',
    { instances: [anInstance('a', 'n1', { admin_state: 'down', nics: [nic] }), stopped({ nics: [nic] })] },
  ],
  ['configuration-broken', 'ERROR ECLUSTERDANGLINGDISKS cluster', { disks: [aDisk('a', 'gone', 1)] }],
  [
    'feature-disabled',
    'ERROR EINSTANCEUNSUITABLENODE instance vm',
    { instances: [stopped({ disk_template: 'plain' })] },
  ],
  ['tag-ignored', 'WARNING ECLUSTERCFG node n2', { nodes: { n2: { tags: ['skein:nonsense:1'] } } }],
  ['versions-differ', 'WARNING ENODEVERSION node n1', on('n2', { version: '9' })],
  ['keeper-outdated', 'WARNING ENODEVERSION node n2', on('n2', setup({ outdated_keeper: true }))],
  ['link-missing', 'ERROR ENODENET node n2', on('n2', lacks({ links: ['lacks br0'] }))],
  ['os-missing', 'WARNING ENODEOS node n2', on('n2', lacks({ os: ['lacks debian'] }))],
  ['power-script-missing', 'ERROR ENODEOOBPATH node n2', on('n2', lacks({ oob_programs: ['/oob'] }))],
  [
    'state-differs',
    'ERROR ECLUSTERCFG node n1',
    {
      reports: {
        n1: aReport(setup({ state_hash_at: { index: 1, hash: 'b' } })),
        n2: aReport(setup({})),
        n3: aReport(setup({})),
      },
    },
  ],
];

for (const [kind, line, scene] of cases)
  test(`${kind} is reported by cluster verify, and raises an alert within a minute`, () => {
    const facts = factsOf(scene);
    const problem = findProblems(facts).find((one) => one.kind === kind);
    assert.ok(problem && problem.alert_after_s <= 45, JSON.stringify(findProblems(facts)));
    const view = { ...facts, leader: 1, voters: [1, 2, 3] };
    const reports = facts.state.list('nodes').map(({ uuid }) => ({ uuid, report: null, problem: '' }));
    const verdict = runAtOnce(verifyCluster(view, { scope: 'all', reports, stranded: [] })).find(
      (one) => one.problem === problem.id,
    );
    assert.equal(verdict?.line.join(' ').slice(0, line.length), line);
  });

test('only node-returning sets its own type in cluster verify and waits over 45 s for its alert', () => {
  const slow = [...kinds].filter(
    ([, { alert_after_s, verify_as }]) => alert_after_s > 45 && verify_as !== undefined,
  );
  assert.deepEqual(
    slow.map(([name]) => name),
    ['node-returning'],
  );
});

test('no kind is declared twice, and released kinds keep their runbooks', () => {
  assert.equal(entries.flatMap((entry) => Object.keys(entry.kinds)).length, kinds.size);
  for (const [runbook, signs] of Object.entries(runbooks))
    for (const kind of signs.kinds.filter((name) => kinds.has(name)))
      assert.equal(kinds.get(kind)?.runbook, runbook as Runbook, kind);
});

test('a problem that an inspection has found shows its age, and is undecided without a result', () => {
  const [problem] = findProblems(factsOf(on('n2', storage({ orphan_files: ['/srv/disks/x'] }))));
  assert.equal(problem?.checked_s, 7);
  assert.equal(isUndecided(factsOf(), problem), true);
  assert.equal(isUndecided(factsOf(on('n2', storage({}))), problem), false);
});

test('the list calls a mirror in sync only while both of its nodes report', () => {
  const rowOf = (scene: Scene, stale = false) => {
    const { state, live } = factsOf({ ...mirrored(['u-n1', 'u-n2']), ...scene });
    const context = createContext({ state, live, leader: 1, voters: [1, 2, 3], wall_s: now_s, stale });
    return new InstanceRow(context, state.get('instances', 'i-vm'));
  };
  assert.equal(rowOf({}).mirror, 'in sync');
  const dead = rowOf({ nodes: { n2: { health: 'lost' } } });
  assert.equal(dead.mirror, 'secondary n2 is down');
  assert.ok(
    runAtOnce(problemsByInstance(dead.context))
      .get('vm')
      .some(({ kind }) => kind === 'replica-unreachable'),
  );
  assert.equal(rowOf(on('n1', { age_ms: 9_000 })).mirror, 'primary n1 is unreachable');
  assert.equal(rowOf({ reports: { n2: null } }, true).mirror, 'unknown');
});

test('a disk whose storage does not answer is not called missing', () => {
  const missing_disks = [{ instance: 'vm', disk: 'disk/0', path: 'rbd/d (timeout)', is_unknown: true }];
  const problemsWith = (more) =>
    findProblems(
      factsOf({ instances: [stopped()], ...on('n1', { ...storage({ missing_disks }), ...more }) }),
    );
  assert.match(problemsWith({})[0].text, /^It is not known whether/);
  const with_ceph = problemsWith({ shared_storage: { ceph: { problem: 'no answer' } } });
  assert.deepEqual(
    with_ceph.map(({ kind }) => kind),
    ['storage-failing'],
  );
});
