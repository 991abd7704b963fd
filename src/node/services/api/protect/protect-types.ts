/** The answer of `ha.protect-plan`. The web interface uses these types too. */
import type { OpInput } from '../../../../config/model.ts';
import type { SpaceNeed } from '../../../../ops/preview/preview-types.ts';
import type { ProtectionCause } from '../../../cluster/ha/protection.ts';

export type ProtectStepKind = 'add-replica' | 'sync' | 'convert-live' | 'migrate' | 'restart' | 'convert';

export interface ProtectStep {
  /** The name of the instance. */
  readonly instance: string;
  readonly kind: ProtectStepKind;
  /** A sentence, such as `Migrate instance web1 from node n1 to node n2.` */
  readonly text: string;
  readonly migrates: boolean;
  readonly restarts: boolean;
  readonly deletes: boolean;
  /** The jobs to submit together, each as a list of opcodes. */
  readonly jobs: readonly (readonly OpInput[])[];
}

export interface ProtectVerdict {
  readonly name: string;
  readonly uuid: string;
  /** The cause before any step has run. */
  readonly cause: ProtectionCause;
  /**
   * A guest that is `planned` is protected after its steps. One that is `skipped` is not meant to fail over.
   * One that stays `unprotected` may have steps too.
   */
  readonly result: 'protected' | 'planned' | 'skipped' | 'unprotected';
  readonly reason: string;
  /** Whether a plan that may restart the guest would get further. */
  readonly restart_helps: boolean;
}

export interface ProtectPlan {
  /** In the order in which they run. After a failure, the later steps of that instance are left out. */
  readonly steps: readonly ProtectStep[];
  readonly guests: readonly ProtectVerdict[];
  /** What all steps need together. Each text is a sentence. */
  readonly space: readonly SpaceNeed[];
}
