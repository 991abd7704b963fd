import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { BackupStatus } from '../../../config/backups/backups.ts';
import type { Job, Tables } from '../../../config/model.ts';
import { aDisk, anInstance, aPlanning, aReport, stateOf } from '../../../ops/testing/placement-state.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { CertificateReport } from '../../../ops/verbs/host-verbs.ts';
import { everything, summarize } from '../health/summarize.ts';
import { findProblems } from './find-problems.ts';
import { entry as backups } from './kinds/cluster/backups.ts';
import { factsOf, leaderless, now_s, type Scene } from './testing/facts.ts';

const web = anInstance('web', 'n4');
const lost = { health: 'lost' } as const;
const silent = aReport({ age_ms: 20_000 });
const running = (changes: Partial<LiveNode> = {}) => aReport(changes, [['web', 512]]);
/** n4 does not vote, and owns the instance. */
const withWeb = (scene: Scene): Scene => ({
  instances: [web],
  reports: { n4: running() },
  ...scene,
  nodes: { n4: {}, ...scene.nodes },
});

function repair(opcode: string, ended_ago_s: number | null, skein_repair = true): Job {
  const { job } = aPlanning(1, opcode, null, { instance_name: 'web', skein_repair });
  return ended_ago_s === null ? job : { ...job, status: 'success', end_timestamp: now_s - ended_ago_s };
}

function plannedStop(ended_ago_s: number): Job {
  const { job } = aPlanning(2, 'OP_INSTANCE_SHUTDOWN', null, { instance_name: 'web', no_remember: true });
  return { ...job, status: 'success', end_timestamp: now_s - ended_ago_s };
}

const endedBy = (cause: string): Job => ({
  ...repair('OP_INSTANCE_STARTUP', 5),
  reason: [[`skein:guest-ended:${cause}`, 'it ended', 0]],
});
const failedFailover: Job = { ...repair('OP_INSTANCE_FAILOVER', 9), id: 0, status: 'error' };

const creation = repair('OP_INSTANCE_CREATE', 9, false);
const failedCreation: Job = {
  ...creation,
  id: 0,
  status: 'error',
  ops: [{ ...creation.ops[0], result: ['OpExecError', ['the guest did not start']] }],
};

const mirror = { nodes: ['u-n4', 'u-n5'], in_sync: ['u-n4'], epoch: 2, since: 1 };
const behind = (n5: object, copy: object = {}): Scene =>
  withWeb({
    nodes: { n5 },
    instances: [{ ...web, disks: ['d-a', 'd-b'] }],
    disks: ['a', 'b'].map((name) => ({ ...aDisk(name, 'web', 64), mirror })),
    reports: { n4: running({ mirrors: [{ disk: 'd-a', left_bytes: 1, ...copy }] }) },
  });
const setup = { time: now_s, hypervisors: {}, state_hash_at: { index: 1, hash: '' } };
const certificate = (report: CertificateReport): Scene => ({
  reports: { n2: aReport({ inspection: { setup: { ...setup, certificate: report } } }) },
});
const inDays = (days: number): number => now_s + days * 86_400;
const holding = (opcode: string, age_s: number): Job => ({
  ...repair(opcode, null, false),
  start_timestamp: now_s - age_s,
  locks: [{ name: 'instance/web', exclusive: true }],
});
const stranded = { time: now_s, nodes: [{ node_name: 'n2', reasons: ['db needs memory'] }] };

/** Each expected line is: kind, subject, severity, and seconds until the alert. */
const cases: readonly (readonly [string, Scene, ...string[]])[] = [
  ['a healthy cluster', withWeb({})],
  [
    'a mass failure that includes a voter',
    { reports: { n3: silent }, facts: { held: 'too many' } },
    'failover-held cluster critical 0',
    'redundancy-lost cluster warning 0',
    'node-unreachable n3 warning 0',
  ],
  ['a new leader without reports', withWeb({ reports: { n1: null, n2: null, n3: null, n4: null } })],
  [
    'a silent node',
    withWeb({ reports: { n4: silent } }),
    'node-unreachable n4 warning 45',
    'instance-unknown web warning 45',
  ],
  [
    'a lost node',
    withWeb({ nodes: { n4: lost } }),
    'node-lost n4 critical 0',
    'instance-down web critical 5',
  ],
  [
    'a lost node whose guest may still run',
    withWeb({ nodes: { n4: lost }, instances: [{ ...web, guarded: false }] }),
    'node-lost n4 critical 0',
    'instance-unknown web critical 45',
  ],
  [
    'a lost node that was confirmed to be off',
    withWeb({ nodes: { n4: { ...lost, word: {} } }, instances: [{ ...web, guarded: false }] }),
    'node-lost n4 critical 0',
    'instance-down web critical 5',
  ],
  [
    'a failover in progress',
    withWeb({ nodes: { n4: lost }, jobs: [repair('OP_INSTANCE_FAILOVER', null)] }),
    'node-lost n4 critical 0',
    'instance-down web critical 45',
  ],
  ['a fenced node', { nodes: { n4: { health: 'fenced' } } }, 'node-fenced n4 critical 0'],
  ['a lost voter', { nodes: { n3: lost } }, 'node-lost n3 critical 0', 'redundancy-lost cluster warning 0'],
  [
    'a planned reboot of a voter',
    { nodes: { n3: { ...lost, drained: true } } },
    'redundancy-lost cluster warning 1800',
    'node-lost n3 warning 1800',
  ],
  [
    'a guest that waits for its host',
    withWeb({ nodes: { n4: { ...lost, returns: 'undrained' } }, instances: [{ ...web, home: 'u-n4' }] }),
    'node-lost n4 warning 1800',
    'instance-down web warning 1800',
  ],
  [
    'a drained node that dies with its guest',
    withWeb({ nodes: { n4: { ...lost, drained: true } } }),
    'node-lost n4 critical 0',
    'instance-down web critical 5',
  ],
  [
    'a node that was drained because it keeps failing',
    {
      nodes: { n4: { ...lost, drained: true, losses: [1, 2, 3] } },
      cluster: { ha: { drain_after_losses: 3 } },
    },
    'node-lost n4 critical 0',
  ],
  ['an offline node', { nodes: { n4: { ...lost, offline: true } } }],
  [
    'a degraded node',
    { nodes: { n2: { ailing: { since: 1, text: 'bad disk' } } } },
    'node-degraded n2 warning 0',
  ],
  [
    'a mass failure',
    withWeb({ reports: { n4: silent }, facts: { held: 'too many' } }),
    'failover-held cluster critical 0',
    'node-unreachable n4 warning 0',
    'instance-unknown web warning 45',
  ],
  [
    'no leader',
    { cut: ['n2'], facts: leaderless },
    'quorum-lost cluster critical 30',
    'node-unreachable n2 warning 45',
  ],
  ['too little memory for N+1', { facts: { stranded } }, 'redundancy-lost cluster warning 45'],
  ['a guest that does not run', withWeb({ reports: {} }), 'instance-down web critical 45'],
  ['a stopped instance', withWeb({ reports: {}, instances: [{ ...web, admin_state: 'down' }] })],
  ['a reboot by an administrator', withWeb({ reports: {}, jobs: [holding('OP_INSTANCE_REBOOT', 5)] })],
  [
    'a job that keeps a guest stopped for long',
    withWeb({ reports: {}, jobs: [holding('OP_INSTANCE_REBOOT', 200)] }),
    'instance-down web warning 1800',
  ],
  [
    'a crash during a job that does not stop guests',
    withWeb({ reports: {}, jobs: [holding('OP_INSTANCE_VERIFY_DISKS', 5)] }),
    'instance-down web critical 45',
  ],
  ['a crash', withWeb({ jobs: [repair('OP_INSTANCE_STARTUP', 5)] }), 'instance-crashed web warning 0'],
  ['a start after a planned stop', withWeb({ jobs: [plannedStop(9), repair('OP_INSTANCE_STARTUP', 5)] })],
  ['a start after a planned reboot', withWeb({ jobs: [plannedStop(9), repair('OP_INSTANCE_FAILOVER', 5)] })],
  [
    'a crash after the start that followed a planned stop',
    withWeb({
      jobs: [
        plannedStop(20),
        { ...repair('OP_INSTANCE_STARTUP', 15), id: 3 },
        repair('OP_INSTANCE_STARTUP', 5),
      ],
    }),
    'instance-crashed web warning 0',
  ],
  ['a power-off from inside', withWeb({ jobs: [endedBy('power-off')] }), 'instance-restarted web warning 0'],
  [
    'a start that failed during a failover',
    withWeb({ jobs: [failedFailover, repair('OP_INSTANCE_STARTUP', 5)] }),
    'instance-failover web warning 0',
  ],
  [
    'a panic after a failed failover',
    withWeb({ jobs: [failedFailover, endedBy('panic')] }),
    'instance-crashed web warning 0',
  ],
  [
    'a pause through the monitor',
    withWeb({ reports: { n4: aReport({ guests: [{ ...running().guests[0]!, halt: 'monitor' }] }) } }),
    'instance-paused web critical 20',
  ],
  [
    'a start after a creation whose own start failed',
    withWeb({ jobs: [failedCreation, repair('OP_INSTANCE_STARTUP', 5)] }),
    'instance-restarted web warning 0',
  ],
  [
    'a restart in place after a reboot of the host',
    withWeb({
      instances: [
        { ...web, owner_log: [{ time: now_s - 6, node: 'u-n4', from: { node: 'u-n4' }, evidence: {} }] },
      ],
      jobs: [repair('OP_INSTANCE_FAILOVER', 5)],
    }),
    'instance-restarted web warning 0',
  ],
  [
    'a pause during a job that has run for long',
    withWeb({
      reports: { n4: aReport({ guests: [{ ...running().guests[0]!, halt: 'migration' }] }) },
      jobs: [holding('OP_INSTANCE_MIGRATE', 200)],
    }),
    'instance-paused web warning 45',
  ],
  ['a crash long ago', withWeb({ jobs: [repair('OP_INSTANCE_STARTUP', 601)] })],
  ['a failover', withWeb({ jobs: [repair('OP_INSTANCE_FAILOVER', 5)] }), 'instance-failover web warning 0'],
  ['a failover by an administrator', withWeb({ jobs: [repair('OP_INSTANCE_FAILOVER', 5, false)] })],
  [
    'a full disk',
    withWeb({ reports: { n4: aReport({ guests: [{ ...running().guests[0]!, full_disks: [0] }] }) } }),
    'instance-disk-full web critical 10',
  ],
  ['a resync', behind({}), 'replica-out-of-sync web warning 45'],
  ['a resync that is stalled', behind({}, { stalled: true }), 'replica-out-of-sync web warning 45'],
  ['a replica on a lost node', behind(lost), 'node-lost n5 critical 0', 'replica-out-of-sync web warning 0'],
  [
    'a replica on a node that reboots',
    behind({ ...lost, returns: 'drained' }),
    'node-lost n5 warning 1800',
    'replica-out-of-sync web warning 1800',
  ],
  ['a directory at 84 %', { reports: { n2: aReport({ free_disk_mib: 16_000 }) } }],
  [
    'a directory at 85 %',
    { reports: { n2: aReport({ free_disk_mib: 15_000 }) } },
    'pool-nearly-full n2 warning 45',
  ],
  [
    'a full shared directory',
    { facts: { shared_directory: { location: '/s', total_mib: 100, free_mib: 5 } } },
    'pool-nearly-full cluster critical 45',
  ],
  [
    'a volume group that its thin pool fills',
    {
      reports: {
        n2: aReport({
          volume_group: {
            total_disk_mib: 100,
            free_disk_mib: 0,
            thin_pool: { total_disk_mib: 99, free_disk_mib: 90 },
          },
        }),
      },
    },
  ],
  [
    'storage problems that a node reports',
    { reports: { n2: aReport({ storage_problems: ['pool is at least 80 % full', '/srv hangs'] }) } },
    'storage-failing n2 critical 45',
    'pool-nearly-full n2 warning 45',
  ],
  [
    'a certificate of a former CA',
    certificate({ state: 'former', ends: inDays(31) }),
    'certificate-expiring n2 warning 15',
  ],
  [
    'a certificate that expires in 29 days',
    certificate({ state: 'current', ends: inDays(29) }),
    'certificate-expiring n2 warning 15',
  ],
  [
    'an expired certificate',
    certificate({ state: 'given', path: '/c', ends: inDays(-1) }),
    'certificate-expiring n2 critical 15',
  ],
];

for (const [title, scene, ...expected] of cases)
  test(`the expected problems are found for ${title}`, () => {
    const found = findProblems(factsOf(scene)).map(({ kind, subject, severity, alert_after_s }) =>
      [kind, subject.type === 'cluster' ? 'cluster' : subject.name, severity, alert_after_s].join(' '),
    );
    assert.deepEqual(found, expected);
  });

test('a backup is a problem if the last one failed, or if it is overdue', () => {
  const schedule = {
    target: 't',
    tags: [],
    groups: [],
    period_s: 3600,
    mtime: 1,
  } as unknown as Tables['backup_schedules'];
  const idsOf = (last: BackupStatus['last'], ago_s: number) => {
    const success = { time: now_s - ago_s, job: 1, id: 'b', kind: 'full', size_bytes: 1 } as const;
    const status = {
      instance: web.uuid,
      target: 't',
      success,
      failure: { time: 2, job: 2, error: 'full' },
      last,
    };
    const state = stateOf({
      instances: new Map([[web.uuid, { ...web, disks: ['d-a'] }]]),
      backup_status: new Map([[`${web.uuid}/t`, status]]),
      backup_schedules: new Map(['a', 'b'].map((name) => [name, { ...schedule, name }])),
    });
    return backups.find({ ...factsOf(), state }).map(({ id }) => id);
  };
  assert.deepEqual(idsOf('success', 60), []);
  assert.deepEqual(idsOf('failure', 60), ['backup-failed/web/t']);
  assert.deepEqual(idsOf('success', 86_400), ['backup-overdue/web/t']);
});

test('the summary counts nodes, instances and capacity, and a shared pool only once', () => {
  const shared_pools = { rbd: { location: 'rbd', total_mib: 1000, free_mib: 900 } };
  const instances = [web, anInstance('db', 'n3'), anInstance('old', 'n1', { admin_state: 'down' })];
  const reports = { n1: aReport({ shared_pools }), n4: running({ shared_pools }) };
  const health = summarize(
    factsOf({ nodes: { n2: { drained: true }, n3: lost, n4: {} }, instances, reports }),
    everything,
    null,
  );
  assert.equal(health.status, 'critical');
  assert.deepEqual(health.nodes, { total: 4, online: 2, drained: 1, offline: 0, unreachable: 1 });
  assert.deepEqual(health.instances, { total: 3, running: 1, stopped: 1, down: 1, unknown: 0 });
  assert.deepEqual(health.capacity, {
    memory_mib: { used: 12_288, total: 24_576 },
    vcpus: { used: 1, total: 12 },
    storage_mib: { used: 150_100, total: 301_000 },
  });
  assert.deepEqual(health.redundancy, { survives: false, failing: ['n1', 'n2'], time: now_s });
});

test('the summary names nothing that the caller may not read', () => {
  const facts = factsOf(
    withWeb({
      nodes: { n4: lost },
      instances: [web, anInstance('db', 'n4')],
      facts: { stranded, held: 'n2, n3' },
    }),
  );
  const hidden = /\b(n[234]|db)\b/;
  assert.match(JSON.stringify(summarize(facts, everything, null)), hidden);
  const health = summarize(facts, { node: [], instance: ['w*'] }, null);
  assert.doesNotMatch(JSON.stringify(health), hidden);
  assert.deepEqual(
    health.problems.map(({ id }) => id),
    ['failover-held', 'instance-down/web', 'redundancy-lost'],
  );
  assert.deepEqual(
    [health.nodes.total, health.instances.total, health.capacity, health.quorum.leader],
    [0, 1, null, null],
  );
});

test('the node whose clock differs is named, and a repair under a fast clock is not recent for years', () => {
  const found = (scene: Scene) => findProblems(factsOf(scene)).map(({ text }) => text);
  const right = aReport({ wall_s: now_s });
  const reports = { n1: aReport({ wall_s: now_s - 400 * 86_400 }), n2: right, n3: right };
  assert.deepEqual(found({ reports }), ["The clock of node n1 is 400 days behind the other nodes' clocks."]);
  assert.deepEqual(found({ reports: { ...reports, n1: right } }), []);
  assert.deepEqual(found(withWeb({ jobs: [repair('OP_INSTANCE_FAILOVER', -400 * 86_400)] })), []);
});

test('a start after a planned reboot is no failover when the node has been renamed since', () => {
  const kindsOf = (why: string) => {
    const input = { instance_name: 'web', skein_repair: true, target_node: 'former' };
    const { job } = aPlanning(1, 'OP_INSTANCE_FAILOVER', null, input);
    const ended: Job = { ...job, status: 'success', end_timestamp: now_s - 5, reason: [['repair', why, 0]] };
    const planned_restart = { time: job.received_timestamp, first_job: 1, instances: [web.uuid] };
    const scene = withWeb({ nodes: { n4: { planned_restart } }, jobs: [ended] });
    return findProblems(factsOf(scene)).map(({ kind }) => kind);
  };
  assert.deepEqual(kindsOf('former has rebooted (boot 1, now 2)'), []);
  assert.deepEqual(kindsOf('n4 is down: no heartbeat for 26 s'), ['instance-failover']);
});

test('a guest with local disks is not said to have failed over', () => {
  const instances = [anInstance('web', 'n4', { disk_template: 'file' })];
  const [problem] = findProblems(factsOf(withWeb({ instances, jobs: [repair('OP_INSTANCE_FAILOVER', 5)] })));
  assert.equal(problem?.text, 'Instance web was restarted after an outage of its node.');
});

test('a backup is not overdue since 1970 when all recorded times are in the future', () => {
  const mtime = inDays(900);
  const schedule = { name: 'a', target: 't', tags: [], groups: [], period_s: 3600, mtime };
  const state = stateOf({
    instances: new Map([[web.uuid, { ...web, disks: ['d-a'], ctime: mtime, mtime }]]),
    backup_schedules: new Map([['a', schedule as unknown as Tables['backup_schedules']]]),
  });
  const found = backups.find({ ...factsOf(), state }).map(({ kind, since }) => [kind, since]);
  assert.deepEqual(found, [['backup-overdue', null]]);
});
