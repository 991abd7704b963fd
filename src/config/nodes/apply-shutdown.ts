/**
 * Commands that record the planned shutdown of a host, and its end (docs/internals/shutdown.md). A shutdown
 * belongs to one boot of the host, so a command that arrives after a reboot is refused.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { recordHealth } from '../ha/apply-failovers.ts';
import { endsQuorum, shutdown_disarm_prefix } from '../ha/planned-shutdown.ts';
import { meta_key } from '../keys.ts';
import type { Node } from '../model.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { hasOtherCandidate, poolIsShort } from './candidates.ts';

/**
 * The leader's view of the voters: the UUIDs of those that it can reach, and how many are needed for a
 * majority.
 */
const quorum = z.strictObject({ reachable: z.array(is.id), needed: is.ordinal });

function shuttingDown(draft: Draft, uuid: string, boot: number): Node {
  const node = draft.node(uuid);
  if (node.boot !== boot) refuse('stale', `node ${node.name} is in boot ${node.boot}: expected ${boot}`);
  return { ...node, returns: node.returns ?? (node.drained ? 'drained' : 'undrained') };
}

/**
 * Ends a planned shutdown, and restores the role that the node had before it. From now on its guests can fail
 * over automatically again.
 */
export function endShutdown(draft: Draft, before: Node, time: number): Node {
  const { returns, shutdown: _over, ...rest } = before;
  const stopped = draft
    .find('instances', `owner ${before.uuid}`)
    .filter(({ admin_state }) => admin_state === 'up')
    .map(({ uuid }) => uuid);
  let node: Node = {
    ...rest,
    planned_restart: { time, first_job: draft.meta().next_job, instances: stopped },
  };
  if (returns === 'undrained') {
    const is_promoted = node.drained && node.master_capable && poolIsShort(draft);
    node = { ...node, drained: false, master_candidate: node.master_candidate || is_promoted };
    if (draft.find('instances', `home ${node.uuid}`).length > 0) node = { ...node, awaits_instances: true };
  }
  // After a planned shutdown, the node is healthy (`member`) at once. It skips the state `returning`, in
  // which no instance could fail over to it.
  if (returns === undefined || node.health === 'member') return node;
  const text = 'it is back after a planned shutdown';
  recordHealth(draft, node, { time, kind: 'member', text }, null);
  return { ...node, health: 'member', health_since: time, health_reason: text };
}

/**
 * Whether a planned shutdown is in progress. That prevents lowering the feature level, because an older
 * release would never end it.
 */
export function hasShutdownState(draft: Draft): boolean {
  return (
    draft.meta().shutdown_disarm !== undefined || [...draft.values('nodes')].some((node) => node.shutdown)
  );
}

export const shutdown_commands = {
  /**
   * Records that the host begins to shut down, and takes no more instances. It is drained unless it is the
   * last master candidate. That is decided here, because with several simultaneous shutdowns it depends on
   * the order of the Raft log entries.
   */
  'node-going-down': command({
    level: 5,
    fields: { uuid: is.id, boot: is.count },
    apply(draft, { uuid, boot, time }): void {
      const node = shuttingDown(draft, uuid, boot);
      // The target of a migration is not drained. A drained node cannot be given a guest, and a post-copy
      // migration may be past its point of no return.
      const is_target = [...draft.values('instances')].some(({ migration }) => migration?.node === uuid);
      const may_drain = !node.offline && !is_target && hasOtherCandidate(draft, node);
      const after = may_drain ? { ...node, drained: true, master_candidate: false } : node;
      draft.put('nodes', uuid, touched(after, time));
    },
  }),
  /** The host stops its remaining guests. They are not restarted anywhere until it is back. */
  'node-stopping': command({
    level: 5,
    fields: { uuid: is.id, boot: is.count },
    apply(draft, { uuid, boot, time }): void {
      const node = shuttingDown(draft, uuid, boot);
      draft.put('nodes', uuid, touched({ ...node, shutdown: node.shutdown ?? 'stopping' }, time));
    },
  }),
  /**
   * Records that the host is about to switch off. If that ends the quorum, high availability is suspended on
   * the nodes in `disarm`, so that their guests keep running although they cannot renew their leases. `id`
   * identifies this suspension, and must never have been used before.
   */
  'node-leaving': command({
    level: 5,
    fields: { uuid: is.id, boot: is.count, quorum, disarm: z.array(is.id), id: is.id },
    apply(draft, { uuid, boot, quorum: voters, disarm, id, time }): void {
      draft.put('nodes', uuid, touched({ ...shuttingDown(draft, uuid, boot), shutdown: 'leaving' }, time));
      if (!endsQuorum(draft, voters)) return;
      const meta = draft.meta();
      const { shutdown_disarm = `${shutdown_disarm_prefix}${id}`, disarmed } = meta;
      draft.put('meta', meta_key, { ...meta, shutdown_disarm });
      for (const node of disarm.flatMap((one) => draft.get('nodes', one) ?? []))
        if (disarmed === undefined || node.disarmed !== disarmed.id)
          draft.put('nodes', node.uuid, touched({ ...node, disarmed: shutdown_disarm }, time));
    },
  }),
  /**
   * Lets the hosts turn high availability on again, because enough voters for a quorum are staying up. Does
   * nothing if so many voters have left in the meantime that this is no longer true.
   */
  'shutdown-rearm': command({
    level: 5,
    fields: { quorum },
    apply(draft, { quorum: voters }): void {
      const { shutdown_disarm: _over, ...meta } = draft.meta();
      if (!endsQuorum(draft, voters)) draft.put('meta', meta_key, meta);
    },
  }),
  /** The node's service has started again without a reboot. Does nothing unless it was shutting down. */
  'node-returned': command({
    level: 5,
    fields: { uuid: is.id, boot: is.count },
    apply(draft, { uuid, boot, time }): void {
      const node = draft.node(uuid);
      if (node.boot !== boot || node.returns === undefined) return;
      draft.put('nodes', uuid, touched(endShutdown(draft, node, time), time));
    },
  }),
  /** Clears `awaits_instances`, after a job has been submitted that moves the node's instances back to it. */
  'node-instances-recalled': command({
    level: 5,
    fields: { uuid: is.id },
    apply(draft, { uuid }): void {
      const { awaits_instances: _over, ...node } = draft.node(uuid);
      draft.put('nodes', uuid, node);
    },
  }),
};
