import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backupStatusKey } from '../../../../config/backups/backups.ts';
import { burnin_passed_tag } from '../../../../config/burnin/names.ts';
import { aDisk, anInstance, aReport } from '../../../../ops/testing/placement-state.ts';
import { runAtOnce } from '../../../base/api/paced.ts';
import { findProblems } from '../../problems/find-problems.ts';
import { factsOf, leaderless, now_s } from '../../problems/testing/facts.ts';
import { judgeReadiness } from './judge.ts';

const day_s = 86_400;
const cpu = { accel: 'kvm', vendor: 'intel', models: ['new', 'old'], flags: [] };
const node = { tags: [burnin_passed_tag], cpu_support: [cpu] };
const report = { accelerator: { accel: 'kvm' }, probes: { problems: [], checked: {} } };
const setup = {
  clock: { status: 'ok', fix: '' },
  disks_share_space: false,
  targets: [{ name: 'vault', is_local: false }],
};
const target = {
  name: 'vault',
  kind: 'shared',
  location: '/mnt/backups',
  node: null,
  encryption_key: 'key',
  config_backup: { since: now_s, failure: null },
};
const schedule = { name: 'nightly', target: 'vault', tags: [], groups: [], period_s: day_s, mtime: now_s };

/** Judges a cluster that is ready except for the changes. Those of a node, report or setup apply to n3. */
function openChecks(changes = {}): string {
  const web = anInstance('web', 'n1', {
    hypervisor: 'kvm',
    disk_template: 'rbd',
    disks: ['d-a'],
    ...changes.instance,
  });
  const base = factsOf({
    instances: [web],
    disks: [aDisk('a', 'web', 1_024)],
    nodes: { n1: node, n2: node, n3: { ...node, ...changes.node } },
    reports: {
      n1: aReport({ ...report, guests: [{ name: 'web', uuid: web.uuid, epoch: 1, state: 'running' }] }),
      n2: aReport(report),
      n3: aReport({ ...report, ...changes.report }),
    },
  });
  const status = {
    instance: web.uuid,
    target: 'vault',
    success: { time: now_s },
    failure: null,
    last: 'success',
  };
  const tables = {
    users: { alice: { rights: changes.rights ?? ['*:*'] } },
    alert_targets: { oncall: {} },
    backup_targets: { vault: { ...target, ...changes.target } },
    backup_schedules: { nightly: { ...schedule, ...changes.schedule } },
    backup_status: { [backupStatusKey(web.uuid, 'vault')]: { ...status, ...changes.status } },
    ...changes.tables,
  };
  const list = (table) => (tables[table] ? Object.values(tables[table]) : base.state.list(table));
  const facts = {
    ...base,
    state: {
      find: (table, term) => base.state.find(table, term),
      list,
      count: (table) => list(table).length,
      get: (table, key) => tables[table]?.[key] ?? base.state.get(table, key),
    },
    cluster: {
      ...base.cluster,
      enabled_hypervisors: ['kvm'],
      candidate_pool_size: 5,
      require_authentication: true,
      admission: 'refuse',
      ...changes.cluster,
    },
    setups: new Map(Object.entries({ 'u-n1': setup, 'u-n2': setup, 'u-n3': { ...setup, ...changes.setup } })),
    guests: [{ instance: web, cause: changes.cause ?? 'protected' }],
    failing_alert_targets: 0,
    has_configuration: new Map([['vault', true]]),
    ...changes.facts,
  };
  const { ready, checks } = runAtOnce(judgeReadiness({ ...facts, problems: findProblems(facts) }));
  const open = checks.filter(({ status }) => status === 'missing' || status === 'unknown');
  assert.equal(ready, open.length === 0);
  for (const { id, status, commands } of open) assert.ok(status === 'unknown' || commands.length > 0, id);
  return open.map(({ id, status }) => (status === 'unknown' ? `${id}?` : id)).join(' ');
}

function assertCases(cases: readonly (readonly [open: string, changes: object])[]): void {
  for (const [open, changes] of cases)
    assert.equal(openChecks(changes), open, `${JSON.stringify(changes)} gives ${openChecks(changes)}`);
}

test('each omission is found by its own check', () => {
  const port = { id: 'mirror-port/n1', kind: 'path-failing', severity: 'critical', text: '', remedy: '' };
  assertCases([
    ['', {}],
    ['', { cause: 'policy' }],
    ['hosts health', { node: { master_capable: false } }],
    ['kvm health', { report: { accelerator: { accel: 'tcg' } } }],
    ['clocks', { setup: { clock: { status: 'warning', fix: 'timedatectl set-ntp true' } } }],
    ['storage', { setup: { disks_share_space: true } }],
    ['cpus health', { node: { cpu_support: [{ ...cpu, models: ['old'] }] } }],
    ['cpus', { node: { cpu_support: [{ ...cpu, vendor: 'amd' }] } }],
    ['ports health', { report: { probes: { checked: {}, problems: [port] } } }],
    ['authentication', { cluster: { require_authentication: false } }],
    ['administrator', { rights: ['*:read'] }],
    ['watchdogs', { instance: { disk_template: 'sharedfile' } }],
    ['alerts', { tables: { alert_targets: {} } }],
    ['alerts', { facts: { failing_alert_targets: 1 } }],
    ['burn-in', { node: { tags: [] } }],
    ['capacity', { cluster: { admission: 'warn' } }],
    ['capacity protection', { cause: 'capacity' }],
    ['protection', { cause: 'local-disks' }],
  ]);
});

test('backups count only if they cover every guest, succeed and leave the cluster', () => {
  assertCases([
    ['backups backup-location', { schedule: { tags: ['other'] } }],
    ['backups backup-location', { status: { success: null } }],
    ['backups backup-location', { status: { success: { time: now_s - 3 * day_s } } }],
    ['backups backup-location config-backups', { schedule: { paused: true } }],
    ['backups health', { status: { last: 'failure', failure: { time: now_s, job: 1, error: 'full' } } }],
    ['backup-location', { target: { kind: 'local', node: 'u-n1' } }],
    ['backup-location', { target: { kind: 's3', location: 'http://n2:9000/bucket' } }],
    ['backup-location', { setup: { targets: [{ name: 'vault', is_local: true }] } }],
    ['', { target: { kind: 's3', location: 'https://s3.example.org/bucket' } }],
    ['config-backups', { target: { config_backup: undefined } }],
    ['config-backups', { facts: { has_configuration: new Map([['vault', false]]) } }],
  ]);
});

test('a check whose facts are missing is reported as unknown, and not as passed', () => {
  assertCases([
    [
      'hosts kvm? clocks? storage? cpus? ports? capacity? protection? backup-location? health',
      { node: { health: 'lost' } },
    ],
    [
      'hosts kvm? clocks? storage? cpus? ports? capacity? protection? backup-location? health?',
      { report: { age_ms: 4_000 } },
    ],
    ['clocks? storage? backup-location?', { facts: { setups: new Map() } }],
    ['storage? ports? protection? health?', { report: { probes: undefined } }],
    ['capacity? protection?', { cause: 'unknown' }],
    ['alerts?', { facts: { failing_alert_targets: null } }],
    ['config-backups?', { facts: { has_configuration: new Map() } }],
  ]);
  assert.match(openChecks({ facts: leaderless }), /^hosts( \S+\?){16}$/);
});
