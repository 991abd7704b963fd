/**
 * The commands on alerts and their targets (webhooks and mail addresses). The table of alerts also serves as
 * the delivery queue of every target: a target still has to receive the alerts whose `serial` is above its
 * `delivered`. A resolved alert stays until all targets have been notified.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { checkLevel, levelHas } from '../levels.ts';
import { limits } from '../limits.ts';
import { command, type Obstacle } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import * as schemas from './alert-schemas.ts';

/**
 * Deletes the resolved alerts of which all targets have been notified. If no target is left, active alerts
 * are deleted too, because nothing would resolve them.
 */
function dropDelivered(draft: Draft): void {
  const positions = [...draft.values('alert_targets')].map(({ delivered }) => delivered);
  for (const { id, serial, resolved_at } of [...draft.values('alerts')])
    if (positions.length === 0 || (resolved_at !== null && serial <= Math.min(...positions)))
      draft.delete('alerts', id);
}

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  if (levelHas(level, 'the format of an alert target')) return;
  for (const { format } of draft.values('alert_targets'))
    if (format !== undefined) yield [13, `alert targets with the format ${format}; remove them first`];
}

export const commands = {
  /** Adds a target. The new target is notified of all alerts that are in the table. */
  'alert-target-add': command({
    level: 3,
    fields: { target: schemas.newAlertTarget },
    apply(draft, { target }): void {
      const { feature_level } = draft.cluster();
      if (target.format !== undefined) checkLevel('the format of an alert target', feature_level);
      if (draft.get('alert_targets', target.name) !== undefined)
        refuse('exists', `alert target ${target.name} already exists`);
      draft.checkLimit('alert_targets');
      draft.put('alert_targets', target.name, { ...target, delivered: 0, sent_at: null });
    },
  }),
  /**
   * Replaces the target that has the UUID `replaces`, and keeps its pending notifications. The new UUID makes
   * a concurrent change fail, and ends the retry delay that follows failed deliveries.
   */
  'alert-target-set': command({
    level: 4,
    fields: { target: schemas.newAlertTarget, replaces: is.id },
    apply(draft, { target, replaces }): void {
      const old = draft.get('alert_targets', target.name);
      if (old?.uuid !== replaces)
        refuse('stale', `alert target ${target.name} was changed or removed; try again`);
      draft.put('alert_targets', target.name, { ...target, delivered: old.delivered, sent_at: old.sent_at });
    },
  }),
  'alert-target-remove': command({
    level: 3,
    fields: { name: is.name },
    apply(draft, { name }): void {
      if (draft.get('alert_targets', name) === undefined)
        refuse('not-found', `there is no alert target ${shown(name)}`);
      draft.delete('alert_targets', name);
      dropDelivered(draft);
    },
  }),
  /**
   * An alert that is raised replaces the one with the same id. If the table overflows, the resolved alerts
   * that have waited longest are dropped.
   */
  'alerts-change': command({
    level: 3,
    fields: {
      raised: z.array(schemas.newAlert).max(limits.alerts_per_change),
      resolved: z.array(schemas.alertId).max(limits.alerts_per_change),
    },
    apply(draft, { raised, resolved, time }): void {
      if (draft.count('alert_targets') === 0) refuse('not-found', 'there is no alert target');
      const used = [
        ...[...draft.values('alerts')].map((alert) => alert.serial),
        ...[...draft.values('alert_targets')].map((target) => target.delivered),
      ];
      const serial = Math.max(...used) + 1;
      for (const id of resolved) {
        const alert = draft.get('alerts', id);
        if (alert?.resolved_at === null) draft.put('alerts', id, { ...alert, serial, resolved_at: time });
      }
      for (const alert of raised) draft.put('alerts', alert.id, { ...alert, serial, resolved_at: null });
      const excess = draft.count('alerts') - limits.alerts;
      if (excess <= 0) return;
      const ended = [...draft.values('alerts')]
        .filter(({ resolved_at }) => resolved_at !== null)
        .sort((a, b) => a.serial - b.serial || (a.id < b.id ? -1 : 1));
      if (ended.length < excess) refuse('full', `the limit of ${limits.alerts} active alerts is reached`);
      for (const { id } of ended.slice(0, excess)) draft.delete('alerts', id);
    },
  }),
  /**
   * Records that the target with this UUID is up to date as far as `serial`. `sent` says whether a message
   * was actually sent for that. The command changes nothing if the target has been removed or has already
   * reached `serial`.
   */
  'alerts-delivered': command({
    level: 3,
    fields: { uuid: is.id, serial: is.count, sent: z.boolean() },
    apply(draft, command): void {
      const { uuid, serial, sent, time } = command;
      const target = [...draft.values('alert_targets')].find((each) => each.uuid === uuid);
      if (target === undefined || serial <= target.delivered) return;
      draft.put('alert_targets', target.name, {
        ...target,
        delivered: serial,
        sent_at: sent ? time : target.sent_at,
      });
      dropDelivered(draft);
    },
  }),
};
