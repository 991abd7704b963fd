/**
 * How an opcode describes its hooks. `declare-hooks.ts` has the builders, and `run-hooked.ts` runs the
 * scripts.
 */
import type { StateView } from '../../config/api.ts';
import type { Nic, OpInput, Params } from '../../config/model.ts';
import type { InstanceBackup } from '../verbs/export-verbs.ts';
import type { Environment, KnownDisk, KnownInstance } from './hook-environment.ts';

/** The decisions that an opcode has made before its first change and that are not in its parameters. */
export interface Foretold {
  /** The UUID of the node that will get the instance or its secondary replica. */
  readonly target?: string;
  /** The instance that the opcode is about to create. */
  readonly instance?: KnownInstance;
  readonly disks?: readonly KnownDisk[];
  /** The backup from which the instance is created: the UUID of the node that has it, and its paths there. */
  readonly source?: { readonly node: string; readonly files?: InstanceBackup['files'] } | null;
  /** The new settings of an instance that is being modified. */
  readonly changed?: { readonly beparams: Params | undefined; readonly nics: readonly Nic[] | undefined };
}

export interface Scene {
  readonly state: StateView;
  readonly input: OpInput;
  /** The UUID of the node that is the cluster's leader. */
  readonly leader: string;
  readonly foretold: Foretold;
  /**
   * The UUID of the operation's target object, or null until it has been found. The name cannot be used,
   * because the operation may change it.
   */
  readonly object: string | null;
}

/** The current state of the object that an operation works on. */
export interface Subject {
  readonly uuid: string;
  readonly name: string;
  readonly env: Environment;
  /** The UUIDs of the nodes that are involved with the object. */
  readonly nodes: readonly string[];
}

export type Places = 'nobody' | 'leader' | 'nodes' | 'leader-and-nodes';

export interface HookSpec {
  /** The name of the hook's directories, without `-pre.d` and `-post.d`. */
  readonly hook: string;
  readonly type: 'CLUSTER' | 'NODE' | 'GROUP' | 'NETWORK' | 'INSTANCE';
  /** Finds the object that the operation works on. Returns null if it does not exist, or no longer exists. */
  readonly subject: (scene: Scene) => Subject | null;
  readonly env?: (scene: Scene, subject: Subject) => Environment;
  /**
   * Where the pre hooks run. `nodes` means the nodes of the subject. `nobody` means that the operation has no
   * pre hooks.
   */
  readonly pre: Places;
  readonly post: Places;
  /**
   * The operation destroys the cluster, and the job with it. Its post hooks therefore run before the first
   * change.
   */
  readonly ends_cluster?: true;
  /**
   * The node cannot be called after the operation. The post hooks on that node therefore run before the first
   * change.
   */
  readonly ends_node?: true;
  /** Computes the op's result when post hooks have failed. If undefined, the result is unchanged. */
  readonly failed?: (result: unknown, failures: readonly string[]) => unknown;
}
