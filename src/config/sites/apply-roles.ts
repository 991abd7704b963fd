/**
 * The commands that decide which instances are replicated to another cluster (a site), and the role that each
 * instance has here. It is the `primary`, which may run, or a stopped `standby` copy. A former primary is
 * `diverged` if the other site has taken over without its cooperation. A recovery point is a backup that one
 * site sends to the other.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { checkEpoch } from '../instances/epoch.ts';
import { checkLevel } from '../levels.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { enrolled } from './coverage.ts';
import { handover, pointId, replicaReport, type SiteReplica } from './replica.ts';
import { handedOver, hasOwnDisks, observed, promoted, released } from './roles.ts';
import { replicationRule } from './site.ts';

const instances = z.array(is.id).max(2_000);

function replicaOf(draft: Draft, uuid: string): SiteReplica {
  return draft.get('site_replicas', uuid) ?? refuse('not-found', `instance ${uuid} is not replicated`);
}

function put(draft: Draft, replica: SiteReplica): void {
  draft.put('site_replicas', replica.instance, replica);
}

/**
 * Marks the instance as stopped. Its record is written even if it is already down, because the change makes
 * its node check for a running guest and stop it.
 */
function markStopped(draft: Draft, instance_uuid: string, time: number): void {
  const instance = draft.get('instances', instance_uuid);
  if (instance === undefined) return;
  const admin_state = instance.admin_state === 'offline' ? 'offline' : 'down';
  draft.put(
    'instances',
    instance_uuid,
    touched({ ...instance, admin_state, admin_state_source: 'admin' }, time),
  );
}

function diverge(draft: Draft, before: SiteReplica, after: SiteReplica, time: number): void {
  const was_running = before.starting || draft.get('instances', before.instance)?.admin_state === 'up';
  put(draft, { ...after, was_running });
  markStopped(draft, before.instance, time);
}

export const role_commands = {
  /** Adds or replaces a rule. */
  'replication-rule-put': command({
    level: 4,
    fields: { rule: replicationRule },
    apply(draft, { rule }): void {
      if (draft.get('replication_rules', rule.name) === undefined) draft.checkLimit('replication_rules');
      if (draft.get('sites', rule.site) === undefined)
        refuse('not-found', `there is no site ${shown(rule.site)}`);
      draft.put('replication_rules', rule.name, rule);
    },
  }),
  'replication-rule-remove': command({
    level: 4,
    fields: { name: is.name },
    apply(draft, { name }): void {
      if (draft.get('replication_rules', name) === undefined)
        refuse('not-found', `there is no replication rule ${shown(name)}`);
      draft.delete('replication_rules', name);
    },
  }),
  /**
   * Creates, updates or deletes the replication records of these instances, so that they match the
   * replication rules.
   */
  'replicas-enroll': command({
    level: 4,
    fields: { instances },
    apply(draft, command): void {
      const rules = [...draft.values('replication_rules')];
      for (const uuid of command.instances) {
        const before = draft.get('site_replicas', uuid);
        const after = enrolled(rules, draft.get('instances', uuid), before);
        if (after === before) continue;
        if (before === undefined) draft.checkLimit('site_replicas');
        if (after === undefined) draft.delete('site_replicas', uuid);
        else put(draft, after);
      }
    },
  }),
  /** Applies the reports of another site. `missing` lists the instances of which that site has no record. */
  'site-observe': command({
    level: 4,
    fields: { site: is.name, reports: z.array(replicaReport.strict()).max(2_000), missing: instances },
    apply(draft, { site, reports, missing, time }): void {
      if (reports.some(({ life }) => life))
        checkLevel('the removal of a replicated instance', draft.cluster().feature_level);
      for (const report of reports) {
        if (report.compared) checkLevel('the comparison of standbys', draft.cluster().feature_level);
        const before = draft.get('site_replicas', report.instance);
        if (before?.site !== site) continue;
        const after = observed(before, report);
        if (before.role === 'primary' && after.role === 'diverged') diverge(draft, before, after, time);
        else put(draft, after);
      }
      for (const uuid of missing) {
        const replica = draft.get('site_replicas', uuid);
        if (replica?.site !== site) continue;
        const { absent } = replica;
        put(draft, { ...replica, peer: null, ...(absent && { absent: { ...absent, unknown_there: true } }) });
      }
    },
  }),
  /**
   * Turns a primary into a standby, to hand the instance over to the other site. The guest must have been
   * confirmed as stopped before the recovery point `point` was captured. `if_epoch` ensures that the instance
   * has not been assigned to a node again since.
   */
  'replica-hand-over': command({
    level: 4,
    fields: { instance: is.id, if_epoch: is.ordinal, ...handover.shape, switch_job: z.nullable(is.jobId) },
    apply(draft, { instance: uuid, if_epoch, point, start, switch_job, time }): void {
      const replica = replicaOf(draft, uuid);
      const instance = draft.instance(uuid);
      if (replica.role !== 'primary')
        refuse('stale', `this site is no longer the primary of instance ${instance.name}`);
      checkEpoch(instance, if_epoch);
      if (replica.sent?.id !== point)
        refuse('stale', `${point} is not the newest recovery point of instance ${instance.name}`);
      put(draft, { ...handedOver(replica, point, start), switch_job });
      markStopped(draft, uuid, time);
    },
  }),
  /**
   * Makes all handovers of one planned move between the sites (`switch_job`) visible to the other site at
   * once.
   */
  'replicas-announce': command({
    level: 4,
    fields: { switch_job: is.jobId },
    apply(draft, { switch_job }): void {
      for (const replica of [...draft.values('site_replicas')])
        if (replica.switch_job === switch_job) put(draft, { ...replica, switch_job: null });
    },
  }),
  /**
   * Makes this site the instance's primary without the cooperation of the other site. If `point` is null, a
   * former primary continues with its own disks.
   */
  'replica-promote': command({
    level: 4,
    fields: { instance: is.id, point: z.nullable(pointId), start: z.boolean() },
    apply(draft, { instance, point, start }): void {
      const replica = replicaOf(draft, instance);
      const { name } = draft.instance(instance);
      if (replica.role === 'primary') refuse('stale', `this site is already the primary of instance ${name}`);
      if (point === null ? !hasOwnDisks(replica) : replica.applied !== point)
        refuse('stale', `the disks of instance ${name} have changed since the promotion began`);
      put(draft, promoted(replica, start));
    },
  }),
  /** Records that the attempt to start a promoted instance has ended, with its error if it failed. */
  'replica-started': command({
    level: 4,
    fields: { instance: is.id, error: replicaReport.shape.error },
    apply(draft, { instance, error }): void {
      const replica = draft.get('site_replicas', instance);
      if (replica?.starting) put(draft, { ...replica, starting: false, error });
    },
  }),
  /** Turns diverged instances into standbys, which allows the other site's data to overwrite their disks. */
  'replicas-release': command({
    level: 4,
    fields: { instances },
    apply(draft, command): void {
      for (const uuid of command.instances) {
        const replica = replicaOf(draft, uuid);
        if (replica.role !== 'diverged') refuse('stale', `instance ${replica.folder} is not diverged`);
        put(draft, released(replica));
      }
    },
  }),
};
