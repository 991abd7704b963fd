/**
 * Test scenarios for jobs on standbys. A standby is the stopped copy of an instance of a paired cluster
 * (site), and is written from the backups that the other site sends (recovery points). resume.test.ts
 * interrupts each scenario at every step.
 */
import assert from 'node:assert/strict';
import type { OpInput } from '../../config/model.ts';
import { default_site_settings } from '../../config/sites/apply-site.ts';
import { reportOf, type SiteReplica } from '../../config/sites/replica.ts';
import type { StoredBackup } from '../verbs/backup-verbs.ts';
import type { InstanceBackup } from '../verbs/export-verbs.ts';
import { addVault } from './backup-scenarios.ts';
import { fakeBackupAnswer } from './fake-backups.ts';
import { type FakeWorld, node_uuid } from './fake-world.ts';
import { type Scenario, web } from './scenario.ts';

const instance = 'inst-web';
const sender = { time: 1, site: 'prod', instance, epoch: 1 };

export const pointNumber = (n: number): string => `20260301T021500Z-00000${n}`;
export const replicaOf = (w: FakeWorld): SiteReplica => w.state.get('site_replicas', instance)!;
export const receive: OpInput = { OP_ID: 'OP_REPLICA_RECEIVE', instance_uuid: instance };
export const rehearse: OpInput = { OP_ID: 'OP_SITE_REHEARSE', site_name: 'prod' };
export const sent_nic = { name: null, mac: 'aa:00:00:00:00:01', ips: [], network: null, nicparams: {} };
export const sentDisk = (n: number, size: number) =>
  ({ uuid: `0000000${n}-0000-4000-8000-000000000000`, size, mode: 'rw', name: null }) as const;

export function addProd(w: FakeWorld): void {
  addVault(w);
  const settings = { ...default_site_settings, target: 'vault' };
  w.apply({ type: 'site-add', time: 1, name: 'prod', key: 'key', settings, token_expires: null });
}

function begin(w: FakeWorld, n: number): void {
  w.apply({ type: 'replica-begin', ...sender, id: pointNumber(n), name: 'web' });
}

/**
 * Simulates the arrival of recovery point number `n`, and cancels the job that this submits, so that the test
 * can submit its own.
 */
export function deliver(
  w: FakeWorld,
  n: number,
  settings: Partial<InstanceBackup> = {},
  more: Partial<StoredBackup> = {},
): void {
  const id = pointNumber(n);
  const usual = fakeBackupAnswer('backup.find', 'web', instance) as StoredBackup;
  const found = { ...usual, id, settings: { ...usual.settings, nics: [sent_nic], ...settings }, ...more };
  w.backup_answers = { 'backup.find': found };
  begin(w, n);
  const job = w.state.get('meta', 'meta')!.next_job;
  const schedule = { every_s: 10, keep: 1 };
  w.apply({
    type: 'batch',
    time: 1,
    commands: [
      { type: 'replica-complete', ...sender, id, schedule, running: true, request_id: id },
      { type: 'job-cancel', time: 1, job },
    ],
  });
}

/**
 * Adds the standby `web` on node 1, with recovery point 1 applied. If `created` is false, the standby is the
 * original instance, and was not created from a point.
 */
export function addStandby(w: FakeWorld, template = 'sharedfile', created = true): void {
  addProd(w);
  deliver(w, 1);
  w.addInstance('web', { up: false, template });
  const point = { time: 1, instance, id: pointNumber(1) };
  w.apply({ type: 'replica-point-add', ...point, size_bytes: 1 });
  w.apply({ type: 'replica-load-begin', ...point, from: null, created });
  w.apply({ type: 'replica-load-end', ...point, warnings: [] });
  w.apply({ type: 'replica-received', ...point, error: null });
}

function assertApplied(w: FakeWorld, n: number, from: number | null): void {
  const { applied, incoming, error } = replicaOf(w);
  assert.deepEqual(
    [applied, incoming, error, web(w)!.overwritten_by],
    [pointNumber(n), null, null, undefined],
  );
  assert.equal(
    w.calls.findLast(({ verb }) => verb === 'replica.load')!.args['from'],
    from && pointNumber(from),
  );
}

const sizes = (w: FakeWorld): readonly number[] =>
  web(w)!.disks.map((uuid) => w.state.get('disks', uuid)!.size);

const onDeadHost = (template: string, from: number | null): Scenario => ({
  name: `apply a point to a standby with ${template} disks on a dead host`,
  op: receive,
  prepare(w) {
    addStandby(w, template);
    deliver(w, 2);
    w.evidence.set(node_uuid(1), { kind: 'horizon', text: 'silent for T' });
    w.apply({ type: 'node-set', time: 1, uuid: node_uuid(1), changes: { offline: true } });
  },
  check(w) {
    assertApplied(w, 2, from);
    assert.notEqual(web(w)!.owner.node, node_uuid(1));
  },
});

export const standby_scenarios: readonly Scenario[] = [
  {
    name: 'create a standby from its first point',
    op: receive,
    prepare(w) {
      addProd(w);
      deliver(w, 1, { disks: [sentDisk(1, 64)] });
    },
    check(w) {
      assertApplied(w, 1, null);
      const { uuid, nics, disks } = web(w)!;
      assert.deepEqual(
        [uuid, nics[0]!.mac, disks[0]!.slice(0, 23)],
        [instance, sent_nic.mac, '00000001-0000-4000-8000'],
      );
    },
  },
  {
    name: 'apply a point with a larger disk, and compact it',
    op: receive,
    prepare(w) {
      addStandby(w);
      deliver(w, 2, { disks: [{ ...sentDisk(1, 256), uuid: 'disk' }] });
      w.backup_answers = { ...w.backup_answers, 'replica.accept': { size_bytes: 1, compact: true } };
    },
    check(w) {
      assertApplied(w, 2, 1);
      assert.deepEqual([sizes(w), w.calls.some(({ verb }) => verb === 'replica.compact')], [[256], true]);
    },
  },
  {
    name: 'apply a point with other disks to a mirrored standby',
    op: receive,
    prepare(w) {
      addStandby(w, 'mirror');
      deliver(w, 2, { disks: [sentDisk(1, 16), sentDisk(2, 32)] });
    },
    check(w) {
      assertApplied(w, 2, null);
      assert.deepEqual(sizes(w), [16, 32]);
    },
  },
  onDeadHost('sharedfile', 1),
  onDeadHost('mirror', 1),
  onDeadHost('drbd', 1),
  {
    name: 'save the disks of a released standby as a point',
    op: receive,
    prepare(w) {
      addStandby(w);
      w.apply({ type: 'replica-promote', time: 1, instance, point: pointNumber(1), start: false });
      const reports = [{ ...reportOf(replicaOf(w)), epoch: 3 }];
      w.apply({ type: 'site-observe', time: 1, site: 'prod', reports, missing: [] });
      w.apply({ type: 'replicas-release', time: 1, instances: [instance] });
    },
    check(w) {
      const { points, applied, seed } = replicaOf(w);
      assert.deepEqual([points[1]?.local, applied, seed], [true, points[1]?.id, undefined]);
      assert.ok(w.calls.every(({ verb }) => verb !== 'replica.load'));
    },
  },
  onDeadHost('file', null),
  {
    name: 'copy a point for a rehearsal',
    op: { ...receive, OP_ID: 'OP_REPLICA_COPY', site_name: 'prod', point: pointNumber(1), new_name: 'copy' },
    prepare: addStandby,
    check: (w) => assert.equal(w.state.find('instances', 'name copy')[0]!.nics[0]!.mac, sent_nic.mac),
  },
  {
    name: 'repair and compare a damaged standby',
    op: { ...receive, OP_ID: 'OP_REPLICA_VERIFY', site_name: 'prod', since: 1 },
    prepare(w) {
      addStandby(w);
      w.apply({
        type: 'replica-damaged',
        time: 1,
        instance,
        id: pointNumber(1),
        job: 1,
        text: 'it differed',
      });
    },
    check(w) {
      assertApplied(w, 1, null);
      assert.equal(replicaOf(w).compared, true);
    },
  },
  {
    name: 'rehearse',
    op: rehearse,
    prepare: addStandby,
    check(w) {
      const { rehearsal, applied } = replicaOf(w);
      assert.deepEqual([rehearsal?.point, rehearsal?.error, applied], [pointNumber(1), null, pointNumber(1)]);
      assert.deepEqual([w.state.count('instances'), w.state.count('networks')], [1, 0]);
    },
  },
];
