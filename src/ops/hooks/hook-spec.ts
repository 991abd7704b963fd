/**
 * How an opcode describes its hooks. `declare-hooks.ts` has the builders, and `run-hooked.ts` runs the
 * scripts.
 */
import type { StateView } from '../../config/api.ts';
import type { Nic, OpInput, Params } from '../../config/model.ts';
import type { InstanceBackup } from '../verbs/export-verbs.ts';
import type { Environment, KnownDisk, KnownInstance } from './hook-environment.ts';

/** What an opcode has decided by itself before its first act. */
export interface Foretold {
  /** uuid of the node where its instance, or the second copy of that, is to be. */
  readonly target?: string;
  /** An instance that it is about to make. */
  readonly instance?: KnownInstance;
  readonly disks?: readonly KnownDisk[];
  /** The backup that it is made of: uuid of its node, and paths there. */
  readonly source?: { readonly node: string; readonly files?: InstanceBackup['files'] } | null;
  /** What an instance that is modified is to have. */
  readonly changed?: { readonly beparams: Params | undefined; readonly nics: readonly Nic[] | undefined };
}

export interface Scene {
  readonly state: StateView;
  readonly input: OpInput;
  /** uuid */
  readonly leader: string;
  readonly foretold: Foretold;
  /** uuid of the object that it is about, once that was found; its name may change on the way. */
  readonly object: string | null;
}

/** What an operation is about, as it is in this moment. */
export interface Subject {
  readonly uuid: string;
  readonly name: string;
  readonly env: Environment;
  /** uuids of the nodes that have to do with it. */
  readonly nodes: readonly string[];
}

export type Places = 'nobody' | 'leader' | 'nodes' | 'leader-and-nodes';

export interface HookSpec {
  /** Of its directories, without `-pre.d` and `-post.d`. */
  readonly hook: string;
  readonly type: 'CLUSTER' | 'NODE' | 'GROUP' | 'NETWORK' | 'INSTANCE';
  /** null: there is none (any more). */
  readonly subject: (scene: Scene) => Subject | null;
  readonly env?: (scene: Scene, subject: Subject) => Environment;
  /** Where its pre hooks run: with the leader, `nodes` are those of the subject. `nobody`: it has none. */
  readonly pre: Places;
  readonly post: Places;
  /** The object takes the job with it: post hooks run before. */
  readonly ends_cluster?: true;
  /** The node cannot be asked afterwards: its own post hooks run before. */
  readonly ends_node?: true;
  /** What becomes of its result when post hooks fail. Absent: it stays. */
  readonly failed?: (result: unknown, failures: readonly string[]) => unknown;
}
