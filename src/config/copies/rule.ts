/**
 * The rule for giving up a copy of a guest's data (docs/internals/deletion.md). A copy is deleted or
 * overwritten only if another one is proven to be current at that moment, or if the user has asked for
 * exactly that loss. The other files of this folder describe each kind of loss from the replicated state.
 * Only this file judges them, and only this file can make a {@link Permit}. Its functions have no side
 * effects.
 */

import { because, type ErrorInfo } from '../../errors/error-info.ts';
import type { volumeSpec } from '../disks/volume.ts';
import { refuse } from '../store/refused.ts';

export interface Copy {
  /** The UUID of the disk or snapshot, or another name that is unique among the copies of its node. */
  readonly id: string;
  /** The UUID of the node that has the copy, or through which it is reached. */
  readonly node: string;
  /** The recorded generation, or 0 for a copy without generations. */
  readonly generation: number;
}

/** Tells a host where to look for a copy. */
export type Place =
  | { readonly kind: 'volume'; readonly template: string; readonly spec: ReturnType<typeof volumeSpec> }
  /** An export that has these disks. `time` tells it from an earlier export of the same name. */
  | {
      readonly kind: 'export';
      readonly name: string;
      readonly disks: readonly string[];
      readonly time?: number;
    }
  /**
   * No host is asked about such a copy. The caller gets its answer in another way, such as from a receipt.
   */
  | { readonly kind: 'reported' }
  | { readonly kind: 'snapshot' }
  | { readonly kind: 'image' }
  | { readonly kind: 'backup' };

/** A copy that may stay when another one is given up. */
export interface Survivor extends Copy {
  /** Names the copy in messages, such as `disk/0 of web1 on node n2`. */
  readonly text: string;
  readonly place: Place;
  /** A failure or a difference that the state has recorded. Such a copy proves nothing. */
  readonly defect: Refusal | null;
}

/** What justifies a loss. */
export type Basis =
  /** The user has asked for exactly this loss. */
  | { readonly kind: 'asked' }
  /** The copy has no data of a guest, such as a volume that a failed job has created. */
  | { readonly kind: 'empty' }
  /** Each part of the data, such as each disk, needs one current copy among its survivors. */
  | { readonly kind: 'survivors'; readonly parts: readonly (readonly Survivor[])[] };

export interface Loss {
  readonly copy: Copy;
  /** Names the copy in messages, such as `the replica of web1 on node n3`. */
  readonly text: string;
  /** The UUID of the instance, or '' if the data belongs to none. */
  readonly instance: string;
  /** The epoch of the instance's owner, or 0. */
  readonly owner_epoch: number;
  readonly basis: Basis;
  /** What the administrator can do if the loss is refused. It follows a semicolon. */
  readonly remedy: string;
}

/** What a host has just found out about one of its copies. */
export interface Answer {
  readonly id: string;
  readonly node: string;
  /** The generation that is stored with the copy, or 0. */
  readonly generation: number;
  /** The epoch of the instance's owner that the host knows of, or 0. */
  readonly owner_epoch: number;
  /** Why the copy cannot be used, or null. It completes a sentence that begins with the copy's name. */
  readonly problem: string | null;
}

declare const judged: unique symbol;

export interface Permit {
  readonly kind: 'permit';
  readonly [judged]: true;
  readonly copy: Copy;
  readonly owner_epoch: number;
  readonly basis: Basis['kind'];
  /** The copies that were proven to be current. */
  readonly proofs: readonly Copy[];
}

export interface Refusal {
  readonly kind: 'refusal';
  readonly message: string;
  readonly info?: ErrorInfo;
}

export const refusal = (message: string, info?: ErrorInfo): Refusal => ({
  kind: 'refusal',
  message,
  ...(info && { info }),
});

const partsOf = ({ basis }: Loss): readonly (readonly Survivor[])[] =>
  basis.kind === 'survivors' ? basis.parts : [];

const isSame = (a: Pick<Copy, 'id' | 'node'>, b: Pick<Copy, 'id' | 'node'>): boolean =>
  a.id === b.id && a.node === b.node;

/** The copies whose hosts must be asked before {@link judge} can permit the loss. */
export const witnessesOf = (loss: Loss): readonly Survivor[] =>
  partsOf(loss).flatMap((part) => part.filter(({ defect }) => defect === null));

/** The part of the rule that needs only the replicated state. Returns null if that allows the loss. */
export function judgeRecord(loss: Loss): Refusal | null {
  const hopeless = partsOf(loss).find((part) => part.every(({ defect }) => defect !== null));
  if (hopeless === undefined) return null;
  return hopeless[0]?.defect ?? refusal(`${loss.text} is the only copy, so it is kept; ${loss.remedy}`);
}

/** Lets a command of the Raft log check {@link judgeRecord} atomically. */
export function refuseLoss(loss: Loss): void {
  const found = judgeRecord(loss);
  if (found !== null) refuse('denied', found.message, found.info);
}

/** Returns why the answers do not prove that the survivor is current, or null if they do. */
function doubtAbout(survivor: Survivor, loss: Loss, answers: readonly Answer[]): string | null {
  const answer = answers.find((each) => isSame(each, survivor));
  if (answer === undefined) return 'cannot be checked: its node was lost or does not answer';
  if (answer.problem !== null) return answer.problem;
  if (answer.generation < survivor.generation) return 'is an earlier copy';
  // Two hosts that disagree about the owner could otherwise each rely on the other's copy.
  return answer.owner_epoch > loss.owner_epoch ? 'has had another owner since' : null;
}

/**
 * Judges the rule.
 * @param answers They must have been requested after `loss` was described, and only just now.
 */
export function judge(loss: Loss, answers: readonly Answer[] = []): Permit | Refusal {
  const recorded = judgeRecord(loss);
  if (recorded !== null) return recorded;
  const proofs: Copy[] = [];
  for (const part of partsOf(loss)) {
    const sound = part.filter(({ defect }) => defect === null);
    const proof = sound.find((survivor) => doubtAbout(survivor, loss, answers) === null);
    if (proof === undefined) {
      const [first] = sound as [Survivor];
      return refusal(
        `${loss.text} is kept, because ${first.text} ${doubtAbout(first, loss, answers)}; ${loss.remedy}`,
        answers.some((each) => isSame(each, first)) ? because('replica-outdated') : because('node-lost'),
      );
    }
    proofs.push({ id: proof.id, node: proof.node, generation: proof.generation });
  }
  const { copy, owner_epoch, basis } = loss;
  return { kind: 'permit', copy, owner_epoch, basis: basis.kind, proofs } as unknown as Permit;
}

/**
 * Whether a permit still covers the loss as the state describes it now. A survivor's generation may have
 * advanced, because only its own host records that, after it has checked the copy.
 */
export function stillHolds(permit: Permit, now: Loss): boolean {
  if (!isSame(permit.copy, now.copy) || permit.copy.generation !== now.copy.generation) return false;
  if (permit.owner_epoch !== now.owner_epoch) return false;
  return partsOf(now).every((part) =>
    part.some(
      (survivor) => survivor.defect === null && permit.proofs.some((proof) => isSame(proof, survivor)),
    ),
  );
}

/** Returns the permit for a loss that needs no proof. `text` names what is given up. */
export function permitWithoutProof(kind: 'asked' | 'empty', text: string): Permit {
  const copy = { id: text, node: '', generation: 0 };
  return judge({ copy, text, instance: '', owner_epoch: 0, basis: { kind }, remedy: '' }) as Permit;
}
