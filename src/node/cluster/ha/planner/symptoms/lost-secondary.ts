/**
 * The symptom of a mirrored guest that has no secondary replica, or whose secondary node is lost or cannot
 * write it (docs/reference/repair.md, "Lost replicas").
 */
import { byUuid } from '../../../../../config/by-uuid.ts';
import { secondaryRefusal } from '../../../../../config/copies/secondary.ts';
import { isReusable } from '../../../../../config/disks/kept-replicas.ts';
import { copyPatienceMs } from '../../../../../config/ha/ha-settings.ts';
import { isDisarmedForShutdown } from '../../../../../config/ha/planned-shutdown.ts';
import type { Node } from '../../../../../config/model.ts';
import { hasPoolsOf } from '../../../../../config/storage/pools.ts';
import { lastingProblem } from '../../../../../ops/opcodes/disk/disk-problems.ts';
import { whyUnusable } from '../../../../../ops/planning/pick-node.ts';
import { evidenceFor, isHealthy, isSuspect, silentMs } from '../../evidence.ts';
import type { Hindrance, Subject, Symptom } from '../symptom.ts';

const secondaryOf = ({ world, owner, disks }: Subject): Node | undefined =>
  byUuid(world.nodes, disks[0]?.mirror?.nodes.find((uuid) => uuid !== owner.uuid) ?? '');

const problemOf = ({ world, instance, report }: Subject): string | null =>
  lastingProblem(instance, (uuid) => world.state.get('disks', uuid)?.mirror, report);

/** Whether the primary node is sending a disk of the instance to a working secondary. */
export function isResyncing(subject: Subject): boolean {
  const { world, instance, disks } = subject;
  if (instance.admin_state !== 'up') return false;
  if (!disks.some(({ mirror }) => mirror && mirror.in_sync.length < mirror.nodes.length)) return false;
  const secondary = secondaryOf(subject);
  return secondary !== undefined && isHealthy(world, secondary) && problemOf(subject) === null;
}

export function lostSecondary(subject: Subject): Symptom | null {
  if (!subject.is_observed || subject.is_reported_down || !subject.disks[0]?.mirror) return null;
  const text = whyNeeded(subject);
  if (text === null) return null;
  const op = { OP_ID: 'OP_INSTANCE_REPLACE_DISKS', mode: 'replace_new_secondary', skein_repair: true };
  const remedy = { step: 'replace-replica', op, hindrance: whyNotReplaced(subject) } as const;
  return { cause: 'secondary', text, harm: 'at-risk', remedies: [remedy] };
}

function whyNeeded(subject: Subject): string | null {
  const { world } = subject;
  const problem = problemOf(subject);
  if (problem !== null) return `its secondary replica keeps failing: ${problem}`;
  const node = secondaryOf(subject);
  if (node === undefined) return 'it has no secondary replica';
  // A reboot must not cause a replacement.
  if (silentMs(world, node.uuid) < copyPatienceMs(world.ha)) return null;
  const evidence = evidenceFor(world, node.uuid);
  if (evidence !== null) return `the node of its secondary replica is lost: ${evidence.text}`;
  // Such a host is never proven to be down, but only a failover needs that proof.
  const stays_off = isDisarmedForShutdown(node) && isSuspect(world, node.uuid);
  return stays_off ? `${node.name}, which has its secondary replica, has not returned from a shutdown` : null;
}

function whyNotReplaced({ world, instance, owner, disks }: Subject): Hindrance | null {
  const refusal = secondaryRefusal(world.state, instance, 'drop');
  if (refusal !== null) return { cause: 'replica', text: refusal.message };
  const mirrors = disks.flatMap(({ mirror }) => mirror ?? []);
  // A new secondary would cause the other kept replicas to be deleted.
  if (mirrors.some(({ nodes, kept }) => nodes.length === 1 && kept !== undefined))
    return { cause: 'replica', text: 'it runs from a kept replica, whose data you should check first' };
  const { disk_template: dev_type } = instance;
  const taken = new Set(
    mirrors.flatMap((mirror) =>
      [...mirror.nodes, ...(mirror.stale ?? [])].filter((node) => !isReusable({ dev_type, mirror }, node)),
    ),
  );
  const canHold = (node: Node): boolean =>
    node.group === owner.group &&
    !taken.has(node.uuid) &&
    whyUnusable(node).length === 0 &&
    isHealthy(world, node) &&
    hasPoolsOf(world.cluster, node.uuid, disks);
  return world.nodes.some(canHold) ? null : { cause: 'no-target', text: 'no other node can hold a replica' };
}
