/**
 * The commands for high availability (HA). They record what guests wait for after the whole cluster was down
 * (a cold start), whether HA is on (armed), which instances a node has stopped by itself, and the nodes'
 * watchdogs (docs/internals/fencing.md).
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { meta_key } from '../keys.ts';
import { beginLifetime, lifetimeKey } from '../lifetimes/lifetime.ts';
import { watchdogTest } from '../nodes/node-schemas.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { isDisarmInEffect } from './fencing.ts';
import { attemptKey, max_attempts_per_entry, repairAttempt } from './repair-attempts.ts';

export function forgetAbove(draft: Draft, level: number): void {
  const { cold_start, ...meta } = draft.meta();
  if (level < 4 && cold_start !== undefined) draft.put('meta', meta_key, meta);
}

export const commands = {
  /** Stores the leader's attempts to repair instances, and drops those that no longer matter. */
  'repair-attempts': command({
    level: 7,
    fields: {
      put: z.array(repairAttempt).max(max_attempts_per_entry),
      drop: z.array(is.text).max(max_attempts_per_entry),
    },
    apply(draft, { put, drop }): void {
      for (const key of drop) if (draft.get('repair_attempts', key)) draft.delete('repair_attempts', key);
      for (const attempt of put)
        if (draft.get('instances', attempt.instance))
          draft.put('repair_attempts', attemptKey(attempt.instance, attempt.cause), attempt);
    },
  }),
  /**
   * Records what guests are waiting for after a cold start: the other clusters (sites) that may have taken
   * over instances, and the priority of the guests that start first. If there is neither, the cold start is
   * over.
   */
  'cold-start': command({
    level: 4,
    fields: { sites: z.array(is.name).max(64), priority: z.nullable(z.number()) },
    apply(draft, { sites, priority }): void {
      const { cold_start: _earlier, ...meta } = draft.meta();
      const is_over = sites.length === 0 && priority === null;
      draft.put('meta', meta_key, is_over ? meta : { ...meta, cold_start: { sites, priority } });
    },
  }),
  /**
   * Turns high availability off on every node for a limited time. From now on, missing heartbeats do not
   * prove that a node's guests have stopped.
   */
  'ha-disarm': command({
    level: 1,
    fields: { id: is.id, for_s: z.int().min(1).max(86_400) },
    apply(draft, { id, for_s, time }): void {
      draft.put('meta', meta_key, { ...draft.meta(), disarmed: { id, time, for_s } });
      beginLifetime(draft, lifetimeKey('disarm', id), time, time + for_s);
      for (const node of [...draft.values('nodes')])
        draft.put('nodes', node.uuid, touched({ ...node, disarmed: id }, time));
    },
  }),
  /** Turns high availability on again. Does nothing unless `id` identifies the current disarmed period. */
  'ha-arm': command({
    level: 1,
    fields: { id: is.id },
    apply(draft, { id }): void {
      const { disarmed, ...meta } = draft.meta();
      if (disarmed?.id === id) draft.put('meta', meta_key, meta);
    },
  }),
  /**
   * Records that the node's supervisor process (the keeper) again stops its guests when its lease expires,
   * after the disarmed period `id`. It is refused while that period lasts.
   */
  'node-armed': command({
    level: 1,
    fields: { uuid: is.id, id: is.id },
    apply(draft, { uuid, id, time }): void {
      const { disarmed, ...node } = draft.node(uuid);
      if (isDisarmInEffect(draft.meta(), id))
        refuse('stale', `node ${node.name} cannot be armed while HA is disarmed for the whole cluster`);
      if (disarmed === id) draft.put('nodes', uuid, touched(node, time));
    },
  }),
  /**
   * Records that the node has stopped these instances, and will not start them again unless they are assigned
   * to it again. An epoch numbers each assignment of an instance to a node. Instances that the node does not
   * own in the given epoch are left unchanged.
   */
  'instances-released': command({
    level: 1,
    fields: {
      node: is.id,
      boot: is.count,
      epochs: z.array(z.strictObject({ uuid: is.id, epoch: is.ordinal })).max(2_000),
      text: is.text,
    },
    apply(draft, command): void {
      const { node, boot, epochs, text, time } = command;
      for (const { uuid, epoch } of epochs) {
        const instance = draft.get('instances', uuid);
        const owner = instance?.owner;
        if (instance === undefined || owner?.node !== node || owner.boot !== boot || owner.epoch !== epoch)
          continue;
        draft.put('instances', uuid, touched({ ...instance, released: { epoch, text } }, time));
      }
    },
  }),
  /**
   * Records the watchdog that the node uses, or null for none. It is refused unless `boot` is the current
   * value of the node's boot counter. Within one boot, the recorded timeout can only increase.
   */
  'node-watchdog': command({
    level: 1,
    fields: {
      uuid: is.id,
      boot: is.count,
      watchdog: z.nullable(
        z.strictObject({
          identity: is.text,
          timeout_ms: is.count,
          time_only: is.text,
          test: z.nullable(watchdogTest),
        }),
      ),
    },
    apply(draft, { uuid, boot, watchdog, time }): void {
      const { watchdog: before, ...node } = draft.node(uuid);
      if (node.boot !== boot) refuse('stale', `node ${node.name} is in boot ${node.boot}: expected ${boot}`);
      if (watchdog?.test && watchdog.test.boot >= boot)
        refuse(
          'invalid',
          `the watchdog of node ${node.name} was tested in boot ${watchdog.test.boot}: expected a boot before ${boot}`,
        );
      const held_ms = before?.boot === boot ? before.timeout_ms : 0;
      const timeout_ms = Math.max(held_ms, watchdog?.timeout_ms ?? 0);
      if (timeout_ms === 0) {
        if (before !== undefined) draft.put('nodes', uuid, touched(node, time));
        return;
      }
      const { identity = '', time_only = '', test = null } = watchdog ?? {};
      const after = { identity, timeout_ms, boot, time_only, ...(test === null ? {} : { test }) };
      draft.put('nodes', uuid, touched({ ...node, watchdog: after }, time));
    },
  }),
};
