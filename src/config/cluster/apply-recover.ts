/**
 * The commands that start a new generation of the cluster after a majority of its voters was lost permanently
 * (docs/internals/consensus.md). A node that has not been seen in the new generation may still be acting on
 * the last decisions of the lost voters. Therefore neither missing heartbeats nor a higher boot number count
 * as proof that its guests have stopped. Only its out-of-band power state or an operator's confirmation does.
 */

import * as z from 'zod';
import { forgetFormerVolumes } from '../copies/former-disks.ts';
import { endDoubts, epochs_per_generation, recoverMirrors } from '../disks/apply-mirror.ts';
import * as is from '../field-schemas.ts';
import { cluster_key, meta_key } from '../keys.ts';
import type { Evidence, Meta, Recovery } from '../model.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';

/** This text is part of the replicated state. Every version must write exactly the same one. */
const unseen_reason = 'not seen since the cluster was recovered';

export const recover_commands = {
  /**
   * The first command of a new generation. `cluster recover` writes it into the Raft log. Every node but the
   * recovered one counts as not seen.
   */
  'cluster-recover': command({
    level: 1,
    fields: {
      generation: is.count,
      node: is.id,
      /** The UUIDs of the nodes that the operator has confirmed to be powered off. */
      words: z.array(is.id).max(1_000),
    },
    apply(draft, command): void {
      const before = draft.cluster();
      const { generation, node, words, time } = command;
      if (generation <= before.generation)
        refuse('stale', `generation ${generation} is not higher than the current ${before.generation}`);
      draft.node(node);
      const others = [...draft.values('nodes')].filter((other) => other.uuid !== node);
      const unseen = others.map(({ uuid }) => ({ node: uuid, word: words.includes(uuid) }));
      for (const other of others) {
        const lost = { health: 'lost', health_since: time, health_reason: unseen_reason } as const;
        draft.put('nodes', other.uuid, touched({ ...other, ...lost }, time));
      }
      recoverMirrors(draft, node, time);
      // No host deletes what a job from before the recovery has left, so none would report these as gone.
      forgetFormerVolumes(draft, () => true);
      // An instance's epoch is a counter that rises with each change of its owner node. The lost voters may
      // have assigned epochs that are not in this Raft log. Skip far ahead, so that no epoch is used twice.
      for (const instance of [...draft.values('instances')]) {
        const { owner } = instance;
        const last_epoch = Math.max(owner.epoch, instance.last_epoch ?? 0) + epochs_per_generation;
        draft.put('instances', instance.uuid, touched({ ...instance, last_epoch }, time));
      }
      draft.put('cluster', cluster_key, touched({ ...before, generation }, time));
      draft.put('meta', meta_key, { ...draft.meta(), recovery: { generation, time, node, unseen } });
    },
  }),
  /** Records that the node has become reachable for the first time since the recovery. */
  'node-seen': command({
    level: 1,
    fields: { uuid: is.id },
    apply(draft, command): void {
      forgetUnseen(draft, command.uuid);
      endDoubts(draft, command.uuid, command.time);
    },
  }),
};

/**
 * Records an operator's confirmation that a node that is unseen since the recovery is powered off, and stays
 * off until it has left the cluster.
 */
export function applyNodeWord(draft: Draft, uuid: string): void {
  const { name } = draft.node(uuid);
  const meta = draft.meta();
  const { recovery } = meta;
  if (recovery?.unseen.every((other) => other.node !== uuid) !== false)
    refuse('invalid', `node ${name} needs no fence confirmation: no recovery is waiting for it`);
  const unseen = recovery.unseen.map((other) => (other.node === uuid ? { node: uuid, word: true } : other));
  draft.put('meta', meta_key, { ...meta, recovery: { ...recovery, unseen } });
}

/**
 * Removes a node from the list of nodes that are unseen since the recovery, because it was seen or has left
 * the cluster.
 */
export function forgetUnseen(draft: Draft, uuid: string): void {
  const meta = draft.meta();
  const { recovery } = meta;
  if (recovery?.unseen.some((other) => other.node === uuid) !== true) return;
  const unseen = recovery.unseen.filter((other) => other.node !== uuid);
  draft.put('meta', meta_key, { ...meta, recovery: { ...recovery, unseen } });
}

/**
 * Refuses to take an instance away from a node that is unseen since the recovery, unless the proof that its
 * guests have stopped is the node's power state (`power`) or an operator's confirmation (`word`).
 */
export function refuseUnseen(draft: Draft, owner_node: string, evidence: Evidence): void {
  if (evidence.kind === 'power' || evidence.kind === 'word') return;
  if (!unseenNodes(draft.meta().recovery).has(owner_node)) return;
  refuse(
    'invalid',
    `node ${draft.node(owner_node).name} has been unreachable since the cluster was recovered: it must be powered off, or confirmed to be off, first (the evidence "${evidence.kind}" is not enough)`,
  );
}

/**
 * Maps the UUID of each node that is unseen since the recovery to whether an operator has confirmed that it
 * is off.
 */
export function unseenNodes(recovery: Meta['recovery']): ReadonlyMap<string, boolean> {
  const unseen: Recovery['unseen'] = recovery?.unseen ?? [];
  return new Map(unseen.map(({ node, word }) => [node, word]));
}
