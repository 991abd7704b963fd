/**
 * The conditions of each step of a repair, whatever its symptom is: the repair policy, suspensions, the
 * protection against mass failures, and a node that can take the guest. Pure.
 */

import { byUuid } from '../../../../config/by-uuid.ts';
import { whyTied } from '../../../../config/devices/pools.ts';
import { waitsForHost } from '../../../../config/ha/planned-shutdown.ts';
import {
  type AutorepairPolicy,
  autorepairPolicy,
  isProtected,
  nodesInSync,
  outlivesItsHost,
  permitsFailover,
  permitsFixStorage,
  permitsMigration,
  tooFewHosts,
} from '../../../../config/ha/protected.ts';
import { isWatcherPaused } from '../../../../config/ha/watcher-pause.ts';
import type { Node, NodeGroup } from '../../../../config/model.ts';
import { canMigrate } from '../../../../ops/planning/can-migrate.ts';
import { whyUnusable } from '../../../../ops/planning/pick-node.ts';
import { isHealthy } from '../evidence.ts';
import type { Hindrance, Remedy, Step, Subject } from './symptom.ts';

type Condition = (subject: Subject, remedy: Remedy) => Hindrance | null;

const max_named = 8;

const groupOf = ({ world, owner }: Subject): NodeGroup | null => byUuid(world.groups, owner.group) ?? null;

function policyAllows(permits: (policy: AutorepairPolicy) => boolean, what: string): Condition {
  return (subject) => {
    const { world, instance, owner } = subject;
    return permits(autorepairPolicy(world.cluster, groupOf(subject), instance, world.wall_s, owner))
      ? null
      : { cause: 'policy', text: `its repair policy or a suspension does not allow ${what}` };
  };
}

const mayFailOver: Condition = (subject) => {
  const { world, instance, owner, disks } = subject;
  // If a disk is missing from the configuration, it cannot be assumed that another node can reach it.
  if (disks.length !== instance.disks.length || !outlivesItsHost(instance, disks))
    return {
      cause: 'local-disks',
      text: `its disks (${instance.disk_template}) exist only on ${owner.name}`,
    };
  const tie = whyTied(instance);
  if (tie !== null) return { cause: 'tied-device', text: tie };
  if (isProtected(world.cluster, instance, disks, groupOf(subject), world.wall_s, owner)) return null;
  const policy = autorepairPolicy(world.cluster, groupOf(subject), instance, world.wall_s, owner);
  const what = permitsFailover(policy)
    ? 'DRBD protocol or hypervisor'
    : `repair policy (${policy}, set by an autorepair tag or for the cluster)`;
  return { cause: 'policy', text: `its ${what} does not allow automatic failover` };
};

const supportsMigration: Condition = ({ world, instance }) =>
  canMigrate(world.cluster, instance) ? null : { cause: 'unsupported', text: 'it cannot be migrated' };

/** A host without a lease stops only its HA-managed guests, so the timeout proves nothing about others. */
const isManaged: Condition = ({ world, instance, owner: { name } }, { evidence }) => {
  if (instance.guarded || (evidence !== null && evidence?.kind !== 'horizon')) return null;
  const protect = `run "skein ha protect ${instance.name}"`;
  if (tooFewHosts(world.nodes) === '')
    return { cause: 'not-managed', text: `it was not HA-managed when it was started; ${protect}` };
  return {
    cause: 'too-few-hosts',
    text:
      `fewer than three nodes can vote, so it fails over only once ${name} is known to be off, from its BMC or from ` +
      `"skein node confirm-off ${name}"; for automatic failover, add a witness with "skein node add --vm-capable no" and then ${protect}`,
  };
};

export function whyAwaitsHost({ instance, owner }: Subject): Hindrance | null {
  if (!waitsForHost(instance, owner)) return null;
  return {
    cause: 'node-shutdown',
    text: `${owner.name} is shutting down, and the instance waits for its return`,
  };
}

export const whyDisarmed = ({ owner }: Subject): Hindrance | null =>
  owner.disarmed === undefined ? null : { cause: 'disarmed', text: 'HA is disarmed' };

const hasOtherReplica: Condition = ({ owner, disks }) => {
  const copies = nodesInSync(disks);
  if (copies === null || copies.values().some((uuid) => uuid !== owner.uuid)) return null;
  return { cause: 'replica', text: 'it has no secondary replica that is in sync' };
};

const hasEvidence: Condition = (subject, { evidence }) => {
  // While HA is disarmed, the instances of a rebooted host wait for that host.
  if (evidence !== null) return evidence?.kind === 'boot' ? whyDisarmed(subject) : null;
  return (
    whyDisarmed(subject) ?? { cause: 'unknown', text: `it may still be running on ${subject.owner.name}` }
  );
};

const watcherRuns: Condition = ({ world }) =>
  isWatcherPaused(world.cluster.tags, world.wall_s)
    ? { cause: 'watcher-paused', text: 'the watcher is paused' }
    : null;

/** In a mass failure, only a guest that is known to have stopped goes to another node. */
const noMassFailure: Condition = ({ world }, { evidence }) =>
  world.memory?.storm.on !== true || (evidence && evidence.kind !== 'horizon')
    ? null
    : { cause: 'held', text: 'automatic failover is on hold; see "skein ha status"' };

/** @param whyNot Returns why a node cannot take the guest, worded to follow its name, or null. */
function whyNoNode(
  { world, owner, disks }: Subject,
  { target }: Remedy,
  whyNot: (node: Node) => string | null,
): Hindrance | null {
  const copies = nodesInSync(disks);
  const refusals: string[] = [];
  for (const node of target ? [target] : world.nodes) {
    if (node.uuid === owner.uuid || !(copies?.has(node.uuid) ?? node.group === owner.group)) continue;
    const refusal = isHealthy(world, node) ? whyNot(node) : (whyUnusable(node).at(-1) ?? 'is unreachable');
    if (refusal === null) return null;
    refusals.push(`${node.name} ${refusal}`);
  }
  const more = refusals.length > max_named ? `; and ${refusals.length - max_named} more` : '';
  const named = refusals.slice(0, max_named).join('; ') || 'its group has no other node';
  return { cause: 'no-target', text: `there is no node to start it on: ${named}${more}` };
}

const hasHealthyNode: Condition = (subject, remedy) => whyNoNode(subject, remedy, () => null);

/** The order decides which of several hindrances is reported. */
const conditions: Readonly<Record<Step, readonly Condition[]>> = {
  'fix-in-place': [watcherRuns],
  restart: [watcherRuns],
  migrate: [
    supportsMigration,
    policyAllows(permitsMigration, 'a migration'),
    whyAwaitsHost,
    hasOtherReplica,
    watcherRuns,
    noMassFailure,
    hasHealthyNode,
  ],
  'restart-elsewhere': [
    mayFailOver,
    isManaged,
    whyAwaitsHost,
    hasOtherReplica,
    hasEvidence,
    watcherRuns,
    noMassFailure,
    hasHealthyNode,
  ],
  'replace-replica': [policyAllows(permitsFixStorage, 'a new replica'), watcherRuns, noMassFailure],
  reinstall: [whyAwaitsHost, watcherRuns, noMassFailure],
};

export function hindranceOf(subject: Subject, remedy: Remedy): Hindrance | null {
  for (const condition of conditions[remedy.step]) {
    const hindrance = condition(subject, remedy);
    if (hindrance !== null) return hindrance;
  }
  return remedy.hindrance ?? null;
}

/** Returns why no other node could run the guest now. This is costly, so it is asked last. */
export function whyNoTarget(subject: Subject, remedy: Remedy): Hindrance | null {
  if (remedy.step !== 'migrate' && remedy.step !== 'restart-elsewhere') return null;
  return whyNoNode(subject, remedy, (node) => subject.world.whyCannotRun?.(subject.instance, node) ?? null);
}
