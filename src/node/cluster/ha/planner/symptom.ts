/** The vocabulary of the repair planner (docs/internals/planner.md). */
import type { Disk, Evidence, Instance, Node, OpInput } from '../../../../config/model.ts';
import type { LiveNode } from '../../../../ops/types.ts';
import type { HaWorld } from '../world.ts';

/** One instance that should run, with the facts that most symptoms need. */
export interface Subject {
  readonly world: HaWorld;
  readonly instance: Instance;
  readonly owner: Node;
  readonly disks: readonly Disk[];
  /** The owner's last report. */
  readonly report: LiveNode | undefined;
  /** Whether the owner is healthy, and has reported from the boot in which it got the instance. */
  readonly is_observed: boolean;
  /** Whether a report from after the instance's last job shows that the guest does not run. */
  readonly is_reported_down: boolean;
}

/** Why a step cannot be taken. Code decides by `cause`, and `text` is for people. */
export interface Hindrance {
  readonly cause:
    | 'local-disks'
    | 'tied-device'
    | 'policy'
    | 'too-few-hosts'
    | 'not-managed'
    | 'node-shutdown'
    | 'replica'
    | 'disarmed'
    | 'watcher-paused'
    | 'quorum'
    | 'held'
    | 'no-target'
    | 'unsupported'
    | 'unknown';
  readonly text: string;
}

/** The steps that take a job. Each has its own conditions in hindrances.ts. */
export type Step =
  'fix-in-place' | 'migrate' | 'restart' | 'restart-elsewhere' | 'replace-replica' | 'reinstall';

export interface Remedy {
  readonly step: Step;
  /** The job's opcode, without the instance's name and `target_node`. */
  readonly op: OpInput;
  /** The only node that may take the guest. By default, the job chooses. */
  readonly target?: Node;
  /** The job's reason, if that is not the symptom's text. */
  readonly reason?: string;
  /** How long the symptom must have lasted. */
  readonly after_ms?: number;
  /** The step is given up after this time if a later remedy is possible. */
  readonly limit_ms?: number;
  /** The step waits until no other repair of the cluster takes the same step. */
  readonly is_serial?: true;
  /**
   * Set if the owner cannot be asked to stop the guest. It is the proof that the guest has stopped, or null
   * if there is none.
   */
  readonly evidence?: Evidence | null;
  /** What rules the step out for this symptom, in addition to the step's own conditions. */
  readonly hindrance?: Hindrance | null;
}

/** A delay that doubles from `first_ms` to `last_ms`. */
export interface Backoff {
  readonly first_ms: number;
  readonly last_ms: number;
}

export interface Symptom {
  /** A short name in kebab case, by which attempts are counted. It is stored, so it must not change. */
  readonly cause: string;
  /** A clause for the job's reason and for `instance why`. */
  readonly text: string;
  /**
   * `down`: the guest does not run. `stalled`: it exists, but does not serve its clients. `at-risk`: it
   * works. Other jobs yield to the repair of the first two.
   */
  readonly harm: 'down' | 'stalled' | 'at-risk';
  /** The mildest first. If one has failed, the next is tried without a delay. */
  readonly remedies: readonly Remedy[];
  /** If this text changes, the symptom's duration is counted from zero. */
  readonly variant?: string;
  /** The delay after a failed attempt, if it is not the usual one. */
  readonly retry?: Backoff;
  /** The delay if the symptom returns after a successful attempt, if it is not the usual one. */
  readonly relapse?: Backoff;
}

export const migrate = (params: object = {}): Remedy => ({
  step: 'migrate',
  op: { OP_ID: 'OP_INSTANCE_MIGRATE', ...params, skein_repair: true },
});

export const restartElsewhere = (params: object = {}): Remedy => ({
  step: 'restart-elsewhere',
  op: { OP_ID: 'OP_INSTANCE_FAILOVER', ...params, skein_repair: true },
});
