/**
 * Describes the loss of an instance's secondary replicas, for the rule in rule.ts. The primary replicas are
 * the survivors, unless the state has recorded something that makes the secondary ones as valuable.
 */

import { because } from '../../errors/error-info.ts';
import { protectsDifferences, recordedDifference } from '../disks/comparisons.ts';
import { faultOn, isAbsent } from '../disks/generations.ts';
import { switchedText, switchedTo } from '../disks/switched.ts';
import { contestedCopy, openChoice, outdatedPrimary, soundNodeIn } from '../ha/good-replica.ts';
import type { Instance } from '../model.ts';
import type { Draft } from '../store/draft.ts';
import { judgeRecord, type Loss, type Refusal, refusal, refuseLoss } from './rule.ts';
import { copyOf, disksOf, nodeName, type Reader, survivorOn } from './survivors.ts';

/**
 * What happens to the secondary replicas.
 *
 * - `outdate`: the primary replicas are written without them. Their data stays.
 * - `resync`: they are overwritten from the primary replicas.
 * - `drop`: they are deleted, at once or when their successors are in sync.
 * - `discard`: the same, and the user has chosen the primary replicas over them.
 * - `restore`: the user overwrites the disks with other data, which the primary node must be able to write.
 */
export type SecondaryChange = 'outdate' | 'resync' | 'drop' | 'discard' | 'restore';

type Finder = (state: Reader, instance: Instance) => Refusal | null;

function secondaryOf(state: Reader, instance: Instance): string | undefined {
  const nodes = disksOf(state, instance).flatMap(({ mirror }) => mirror?.nodes ?? []);
  return nodes.find((node) => node !== instance.owner.node);
}

const outdated: Finder = (state, instance) => {
  const text = outdatedPrimary(state, instance);
  return text === null ? null : refusal(text, because('replica-outdated'));
};

/** A primary replica that is merely missing is still open in its guest, and is a valid source. */
const outdatedSource: Finder = (state, instance) => {
  const faults = disksOf(state, instance).map(({ mirror }) => faultOn(mirror, instance.owner.node));
  if (faults.every((fault) => fault === undefined || isAbsent(fault))) return null;
  const { name } = instance;
  return refusal(
    `the primary replica of ${name} is outdated, so it is not copied; see skein instance why ${name}`,
  );
};

const undecided: Finder = (state, instance) => {
  const text = openChoice(state, instance);
  return text === null ? null : refusal(text);
};

/** Unlike {@link undecided}, this also holds for a node that is marked offline but still answers. */
const contested: Finder = (state, instance) => {
  if (contestedCopy(instance, (uuid) => state.get('disks', uuid)) === null) return null;
  const { name } = instance;
  return refusal(
    `the secondary replica of ${name} may be the only good one, so it is not overwritten; see skein instance why ${name}`,
  );
};

/** The secondary has all writes, and the primary may lack some. */
const failed: Finder = (state, instance) => {
  const sound = soundNodeIn(state, instance);
  if (sound === null) return null;
  if (switchedTo(state, instance) !== null) return refusal(switchedText(state, instance, sound));
  return (
    outdated(state, instance) ??
    refusal(
      `a disk of instance ${instance.name} has failed on its primary node, and the only good replica is on node ${sound.name}; fail the instance over first, or mark ${sound.name} offline`,
    )
  );
};

const failedAndDecided: Finder = (state, instance) =>
  openChoice(state, instance) === null ? failed(state, instance) : null;

const differs: Finder = (state, instance) => {
  const difference = recordedDifference(state, instance);
  if (difference === null) return null;
  const node = nodeName(state, secondaryOf(state, instance) ?? '');
  return refusal(
    `${difference.text}, so the replica of ${instance.name} on node ${node} may be the only good one and is kept. ${difference.remedy}`,
    because('replica-out-of-sync'),
  );
};

/** Marking a node offline gives up its replicas. */
const differsOnline: Finder = (state, instance) =>
  state.get('nodes', secondaryOf(state, instance) ?? '')?.offline ? null : differs(state, instance);

/**
 * What forbids each change. A failed primary may still be the source of a resync, because a secondary that
 * is out of sync has no other way to get the latest writes. Its unreadable blocks are not copied.
 */
const forbidding: Readonly<Record<SecondaryChange, readonly Finder[]>> = {
  outdate: [undecided, failed],
  resync: [outdatedSource, contested, differs],
  drop: [outdated, undecided, failed, differsOnline],
  discard: [outdated, failedAndDecided],
  restore: [outdated, undecided, failed],
};

export function lossOfSecondary(state: Reader, instance: Instance, change: SecondaryChange): Loss {
  const { uuid, name, owner } = instance;
  const node = secondaryOf(state, instance) ?? '';
  const defect = forbidding[change].reduce<Refusal | null>(
    (found, find) => found ?? find(state, instance),
    null,
  );
  const has_no_data = defect === null && (instance.forthcoming || node === '');
  const parts = disksOf(state, instance).map((disk) => [survivorOn(state, disk, owner.node, defect)]);
  return {
    copy: copyOf(state, instance.disks[0] ?? '', node),
    text: `the replica of ${name} on node ${nodeName(state, node)}`,
    instance: uuid,
    owner_epoch: owner.epoch,
    basis: has_no_data ? { kind: 'empty' } : { kind: 'survivors', parts },
    remedy: `try again when node ${nodeName(state, owner.node)} works, or use the other replica: skein instance failover ${name}`,
  };
}

/** Returns why the state forbids the change, or null if it does not. */
export const secondaryRefusal = (
  state: Reader,
  instance: Instance,
  change: SecondaryChange,
): Refusal | null => judgeRecord(lossOfSecondary(state, instance, change));

/** Refuses a command of the Raft log whose change the state forbids. */
export function checkSecondary(draft: Draft, instance: Instance, change: SecondaryChange): void {
  refuseLoss(lossOfSecondary(draft, instance, change));
}

/** Like {@link checkSecondary}, for a check that the Raft log makes only from feature level 7. */
export function checkDifference(draft: Draft, instance: Instance, change: 'resync' | 'drop'): void {
  if (protectsDifferences(draft)) checkSecondary(draft, instance, change);
}
