/** Commands that say what may be fenced, and by what (docs/internals/fencing.md). */
import type { Command } from '../commands.ts';
import { meta_key } from '../keys.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';

type Of<T extends Command['type']> = Extract<Command, { type: T }>;

/** Value: null. From here on no node's silence proves anything. */
export function applyHaDisarm(draft: Draft, { id, for_s, time }: Of<'ha-disarm'>): null {
  draft.put('meta', meta_key, { ...draft.meta(), disarmed: { id, time, for_s } });
  for (const node of [...draft.values('nodes')])
    draft.put('nodes', node.uuid, touched({ ...node, disarmed: id }, time));
  return null;
}

/** Value: null. */
export function applyHaArm(draft: Draft, { id }: Of<'ha-arm'>): null {
  const { disarmed, ...meta } = draft.meta();
  if (disarmed?.id === id) draft.put('meta', meta_key, meta);
  return null;
}

/** Value: null. */
export function applyNodeArmed(draft: Draft, { uuid, id, time }: Of<'node-armed'>): null {
  const { disarmed, ...node } = draft.node(uuid);
  if (draft.meta().disarmed?.id === id)
    refuse('stale', `node ${node.name} cannot be armed while HA is disarmed for the whole cluster`);
  if (disarmed === id) draft.put('nodes', uuid, touched(node, time));
  return null;
}

/** Value: null. */
export function applyInstancesReleased(draft: Draft, command: Of<'instances-released'>): null {
  const { node, boot, epochs, text, time } = command;
  for (const { uuid, epoch } of epochs) {
    const instance = draft.get('instances', uuid);
    const owner = instance?.owner;
    if (instance === undefined || owner?.node !== node || owner.boot !== boot || owner.epoch !== epoch)
      continue;
    draft.put('instances', uuid, touched({ ...instance, released: { epoch, text } }, time));
  }
  return null;
}

/** Value: null. W is never lowered within a boot, whoever comes late. */
export function applyNodeWatchdog(draft: Draft, { uuid, boot, watchdog, time }: Of<'node-watchdog'>): null {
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
    return null;
  }
  const { identity = '', time_only = '', test = null } = watchdog ?? {};
  const after = { identity, timeout_ms, boot, time_only, ...(test === null ? {} : { test }) };
  draft.put('nodes', uuid, touched({ ...node, watchdog: after }, time));
  return null;
}
