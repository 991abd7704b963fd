/**
 * Test scenarios for the jobs that replicate instances to a paired cluster (site), and that change which site
 * is their primary. resume.test.ts interrupts each of them at every step.
 */
import assert from 'node:assert/strict';
import type { OpInput } from '../../config/model.ts';
import { default_site_settings } from '../../config/sites/apply-site.ts';
import { newReplica, type ReplicaReport, reportOf } from '../../config/sites/replica.ts';
import { addVault } from './backup-scenarios.ts';
import { fake_backup_id } from './fake-backups.ts';
import { type FakeWorld, node_uuid } from './fake-world.ts';
import { runsOn, type Scenario, web } from './scenario.ts';
import { addStandby, deliver, pointNumber, replicaOf } from './standby-scenarios.ts';

const rule = { name: 'all', site: 'dr', tags: [], every_s: 300, keep: 3, paused: false };

export const switch_op: OpInput = { OP_ID: 'OP_SITE_SWITCH', site_name: 'dr' };
export const promote_op: OpInput = { OP_ID: 'OP_SITE_PROMOTE', site_name: 'prod' };

/** Adds running instances that are replicated to the site `dr`. */
export function addPrimaries(w: FakeWorld, names: readonly string[] = ['web']): void {
  addVault(w);
  const settings = { ...default_site_settings, target: 'vault' };
  w.apply({ type: 'site-add', time: 1, name: 'dr', key: 'key', settings, token_expires: null });
  w.apply({ type: 'replication-rule-put', time: 1, rule });
  w.apply({ type: 'replicas-enroll', time: 1, instances: names.map((name) => w.addInstance(name)) });
}

/**
 * Applies a report from the other site. By default, the report says that the other site has taken over `web`
 * and is now its primary.
 */
export function hearFrom(w: FakeWorld, site: string, given: Partial<ReplicaReport> = {}): void {
  const usual = reportOf(
    newReplica({ instance: 'inst-web', site, folder: 'web', role: 'primary', epoch: 2 }),
  );
  w.apply({ type: 'site-observe', time: 1, site, reports: [{ ...usual, ...given }], missing: [] });
}

/** Makes the fake other site take over each instance as soon as its handover to that site is announced. */
export function takeHandovers(w: FakeWorld): void {
  w.onApplied(() => {
    const found = w.state.list('site_replicas').find(({ handover, switch_job }) => handover && !switch_job);
    if (found) hearFrom(w, 'dr', { instance: found.instance, promoted_from: found.handover!.point });
  });
}

function assertDemoted(w: FakeWorld): void {
  assert.deepEqual(
    [replicaOf(w).role, replicaOf(w).epoch, web(w)!.admin_state, runsOn(w)],
    ['standby', 2, 'down', []],
  );
}

function assertRunsAsPrimary(w: FakeWorld): void {
  const { role, epoch, starting } = replicaOf(w);
  assert.deepEqual([role, epoch, starting, runsOn(w)], ['primary', 2, false, [node_uuid(1)]]);
}

export const role_scenarios: readonly Scenario[] = [
  {
    name: 'add a replication rule',
    op: { OP_ID: 'OP_REPLICATION_ADD', rule_name: 'often', site_name: 'dr', all: true, every_s: 60, keep: 2 },
    prepare: addPrimaries,
    check: (w) => assert.deepEqual(replicaOf(w).schedule, { every_s: 60, keep: 3 }),
  },
  {
    name: 'change a replication rule',
    op: { OP_ID: 'OP_REPLICATION_SET_PARAMS', rule_name: 'all', keep: 5 },
    prepare: addPrimaries,
    check: (w) => assert.deepEqual(replicaOf(w).schedule, { every_s: 300, keep: 5 }),
  },
  {
    name: 'remove a replication rule',
    op: { OP_ID: 'OP_REPLICATION_REMOVE', rule_name: 'all' },
    prepare: addPrimaries,
    check: (w) => assert.deepEqual([replicaOf(w).role, replicaOf(w).schedule], ['primary', null]),
  },
  {
    name: 'send a recovery point',
    op: { OP_ID: 'OP_REPLICA_SEND', instance_name: 'web' },
    prepare: addPrimaries,
    check: (w) => assert.deepEqual([replicaOf(w).delivered?.id, replicaOf(w).sent], [fake_backup_id, null]),
  },
  {
    name: 'run replication now',
    op: { OP_ID: 'OP_REPLICATION_RUN' },
    prepare: addPrimaries,
    check: (w) => assert.equal(replicaOf(w).sent?.id, fake_backup_id),
  },
  {
    name: 'hand an instance over to the other site',
    op: { OP_ID: 'OP_REPLICA_HANDOVER', instance_name: 'web' },
    prepare: addPrimaries,
    check(w) {
      assertDemoted(w);
      assert.deepEqual(replicaOf(w).handover, { point: fake_backup_id, start: true });
    },
  },
  {
    name: 'switch to the other site',
    op: switch_op,
    prepare(w) {
      addPrimaries(w);
      takeHandovers(w);
    },
    check: assertDemoted,
  },
  {
    name: 'start what the other site has handed over',
    op: { OP_ID: 'OP_SITE_START' },
    prepare(w) {
      addStandby(w);
      hearFrom(w, 'prod', { role: 'standby', handover: { point: pointNumber(1), start: true } });
    },
    check: assertRunsAsPrimary,
  },
  { name: 'promote the standbys of a site', op: promote_op, prepare: addStandby, check: assertRunsAsPrimary },
  {
    name: "promote a standby that lacks its site's newest point",
    op: { OP_ID: 'OP_REPLICA_PROMOTE', instance_name: 'web', instance_uuid: 'inst-web' },
    prepare(w) {
      addStandby(w);
      deliver(w, 2);
      w.apply({
        type: 'replica-point-add',
        time: 1,
        instance: 'inst-web',
        id: pointNumber(2),
        size_bytes: 1,
      });
    },
    check: (w) =>
      assert.deepEqual([replicaOf(w).promoted_from, replicaOf(w).incoming], [pointNumber(2), null]),
  },
  {
    name: 'release the diverged instances of a site',
    op: { OP_ID: 'OP_SITE_RELEASE', site_name: 'dr' },
    prepare(w) {
      addPrimaries(w);
      hearFrom(w, 'dr');
      w.nodes.get(node_uuid(1))!.guests.clear();
    },
    check: assertDemoted,
  },
];
