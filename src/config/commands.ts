/**
 * The commands that change the replicated state. Each is a small record, validated before it is proposed and again,
 * cheaply, when applied. Times, uuids and every other choice are in the command: applying is a pure function of state
 * and command. A command whose condition does not hold changes nothing and says why.
 */
import type {
  AdminState,
  ApiToken,
  Cluster,
  Disk,
  Evidence,
  HaParams,
  Instance,
  JobFilter,
  JoinSettings,
  LockRequest,
  Network,
  Nic,
  Node,
  NodeGroup,
  NodeHealth,
  NodeNote,
  NodeWatchdog,
  OpInput,
  OpStatus,
  Owner,
  Params,
  PowerOff,
  StaticState,
  Step,
  WatchdogTest,
} from './model.ts';

export const command_version = 1;

export type TagKind = 'cluster' | 'nodegroup' | 'node' | 'instance' | 'network';

/**
 * Objects that another cluster had before keep their serial numbers and times, here by uuid. Absent: it is new, and made at
 * the command's time.
 */
export interface Kept {
  readonly kept?: {
    readonly [uuid: string]: { readonly serial_no: number; readonly ctime: number; readonly mtime: number };
  };
}

export type Command =
  | {
      readonly type: 'cluster-init';
      readonly time: number;
      readonly cluster: Cluster;
      readonly group: NodeGroup;
      readonly node: Node;
    }
  | {
      readonly type: 'cluster-set';
      readonly time: number;
      readonly changes: Partial<Omit<Cluster, 'uuid' | 'serial_no' | 'ctime' | 'mtime' | 'tags' | 'ha'>> & {
        readonly ha?: Partial<HaParams>;
      };
    }
  | { readonly type: 'cluster-destroy'; readonly time: number }
  /** Replaces the fields named. */
  | {
      readonly type: 'group-set';
      readonly time: number;
      readonly uuid: string;
      readonly changes: Partial<
        Pick<NodeGroup, 'name' | 'alloc_policy' | 'ndparams' | 'diskparams' | 'ipolicy' | keyof StaticState>
      >;
    }
  /** Refuses a taken name. Value: null. */
  | ({
      readonly type: 'group-add';
      readonly time: number;
      readonly group: Omit<NodeGroup, 'serial_no' | 'ctime' | 'mtime'>;
    } & Kept)
  /** Refused while it has nodes, and for the last one. Value: null. */
  | { readonly type: 'group-remove'; readonly time: number; readonly uuid: string }
  /** The first command of a new generation, written into the log by `cluster recover`. `words`: nodes said to be off. */
  | {
      readonly type: 'cluster-recover';
      readonly time: number;
      readonly generation: number;
      readonly node: string;
      readonly words: readonly string[];
    }
  /** A node was heard for the first time in this generation. */
  | { readonly type: 'node-seen'; readonly time: number; readonly uuid: string }
  /**
   * An operator's word that a node is off. With `vouch`: in its boot of that number. Without: that of `cluster recover
   * --off`, of a node not seen in this generation.
   */
  | {
      readonly type: 'node-word';
      readonly time: number;
      readonly uuid: string;
      readonly vouch?: { readonly boot: number; readonly by: string; readonly text: string };
    }
  /** It was heard in that boot after somebody gave their word that it is off. No word: no change. */
  | { readonly type: 'node-word-drop'; readonly time: number; readonly uuid: string; readonly boot: number }
  /** High availability is off for a while, on every node. Value: null. */
  | { readonly type: 'ha-disarm'; readonly time: number; readonly id: string; readonly for_s: number }
  /** It is on again. Another disarming is in force, or none: no change. Value: null. */
  | { readonly type: 'ha-arm'; readonly time: number; readonly id: string }
  /** The node's keeper guards its guests again, after the disarming `id`. Refused while that is in force. Value: null. */
  | { readonly type: 'node-armed'; readonly time: number; readonly uuid: string; readonly id: string }
  /** The node has ended these, and never starts them again under these epochs. Those that are not its own so (any more) are left as they are. Value: null. */
  | {
      readonly type: 'instances-released';
      readonly time: number;
      readonly node: string;
      readonly boot: number;
      readonly epochs: readonly { readonly uuid: string; readonly epoch: number }[];
      readonly text: string;
    }
  /** What its keeper says of the watchdog in its boot `boot`; null: there is none. Refused in another boot. Value: null. */
  | {
      readonly type: 'node-watchdog';
      readonly time: number;
      readonly uuid: string;
      readonly boot: number;
      readonly watchdog:
        | (Pick<NodeWatchdog, 'identity' | 'timeout_ms' | 'time_only'> & {
            readonly test: WatchdogTest | null;
          })
        | null;
    }
  /** Operations for which its host has hook scripts now. Value: null. */
  | {
      readonly type: 'node-hooks';
      readonly time: number;
      readonly uuid: string;
      readonly hooks: readonly string[];
    }
  | {
      readonly type: 'token-add';
      readonly time: number;
      readonly id: string;
      readonly secret_hash: string;
      readonly expires: number;
      readonly group: string;
      readonly master_capable: boolean;
      readonly vm_capable: boolean;
      readonly node?: JoinSettings;
    }
  | { readonly type: 'token-revoke'; readonly time: number; readonly id: string }
  | { readonly type: 'api-token-add'; readonly time: number; readonly token: ApiToken }
  | { readonly type: 'api-token-remove'; readonly time: number; readonly name: string }
  /**
   * Consumes the token if it is unused, not expired (by `time`) and `secret_hash` matches; or was used by the same peer:
   * then answers the same member again, to the same `life`. A host that is a node already, by its PeerId, becomes a new one
   * in its place (apply-join.ts). Result: {@link NodeJoined}.
   */
  | {
      readonly type: 'node-join';
      readonly time: number;
      readonly token: string;
      readonly secret_hash: string;
      readonly peer_id: string;
      readonly uuid: string;
      readonly name: string;
      readonly addresses: readonly string[];
      readonly primary_ip: string;
      readonly boot: number;
      /** Names the life of the joiner's agent in which it has begun as no member yet. Absent in entries of early versions. */
      readonly life?: string;
    }
  | {
      readonly type: 'node-set';
      readonly time: number;
      readonly uuid: string;
      readonly changes: Partial<
        Pick<
          Node,
          | 'offline'
          | 'drained'
          | 'master_candidate'
          | 'master_capable'
          | 'vm_capable'
          | 'ndparams'
          | keyof StaticState
          | 'secondary_ip'
          | 'primary_ip'
          | 'addresses'
          | 'group'
          | 'powered'
          | 'secrets_key'
        >
      > & {
        /** null: its host is not shut down, or is back. */
        readonly returns?: Node['returns'] | null;
      };
    }
  /** Refused while it owns an instance. */
  | { readonly type: 'node-remove'; readonly time: number; readonly uuid: string }
  /** A higher boot number was seen in a renewal. Lower or equal: no change. */
  | { readonly type: 'node-boot'; readonly time: number; readonly uuid: string; readonly boot: number }
  /** Gives the node a new member number, if it has the number `if_member`: its replica lost its vote and begins anew. All else stays. Result: the new number. */
  | {
      readonly type: 'node-renew';
      readonly time: number;
      readonly uuid: string;
      readonly if_member: number;
    }
  | {
      readonly type: 'node-health';
      readonly time: number;
      readonly uuid: string;
      readonly health: NodeHealth;
      readonly reason: string;
      readonly if_boot: number;
    }
  /**
   * `begun`: the leader is about to have a silent node switched off, and `text` says why; refused if that was done in this
   * boot already. `done`, `failed`: what came of the attempt that was begun.
   */
  | {
      readonly type: 'node-power-off';
      readonly time: number;
      readonly uuid: string;
      readonly if_boot: number;
      readonly state: PowerOff['state'];
      readonly text: string;
    }
  /** Value: null. */
  | { readonly type: 'nodes-noted'; readonly time: number; readonly notes: readonly NodeNote[] }
  /** What is wrong with the host; '': nothing any more. Value: null. */
  | {
      readonly type: 'node-ailing';
      readonly time: number;
      readonly uuid: string;
      readonly text: string;
      readonly clock_off?: number;
    }
  | ({
      readonly type: 'network-add';
      readonly time: number;
      readonly network: Omit<Network, 'serial_no' | 'ctime' | 'mtime'>;
    } & Kept)
  /** Replaces the fields named; of the reserved addresses, `release` go, then `reserve` come. */
  | {
      readonly type: 'network-set';
      readonly time: number;
      readonly uuid: string;
      readonly changes: Partial<Pick<Network, 'name' | 'gateway' | 'network6' | 'gateway6' | 'mac_prefix'>>;
      readonly reserve: readonly string[];
      readonly release: readonly string[];
    }
  /** Refused while a node group is connected to it. */
  | { readonly type: 'network-remove'; readonly time: number; readonly uuid: string }
  /** Connected so already: no change. */
  | {
      readonly type: 'network-connect';
      readonly time: number;
      readonly uuid: string;
      readonly group: string;
      readonly nicparams: Params;
    }
  /** Refused while an instance of the group is in it. Not connected: no change. */
  | {
      readonly type: 'network-disconnect';
      readonly time: number;
      readonly uuid: string;
      readonly group: string;
    }
  /**
   * Creates the instance with epoch 1 and its disks; refuses a taken name, MAC, uuid, or address of a network. An address
   * `pool`, `pool4` or `pool6` stands for the next free one of the NIC's network.
   */
  | ({
      readonly type: 'instance-add';
      readonly time: number;
      readonly instance: Omit<
        Instance,
        | 'serial_no'
        | 'ctime'
        | 'mtime'
        | 'owner'
        | 'guarded'
        | 'owner_log'
        | 'migration'
        | 'released'
        | 'retired'
        | 'last_epoch'
        | 'home'
      >;
      readonly disks: readonly Omit<Disk, 'serial_no' | 'ctime' | 'mtime'>[];
      readonly boot: number;
    } & Kept)
  | {
      readonly type: 'instance-set';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number | null;
      readonly changes: {
        readonly admin_state?: AdminState;
        readonly admin_state_source?: 'admin' | 'user';
        readonly beparams?: Params;
        readonly hvparams?: Params;
        readonly osparams?: Params;
        readonly osparams_private?: Params;
        readonly os?: string;
        /** null: it belongs where it is. */
        readonly home?: string | null;
      };
    }
  /**
   * Other disks in the place of those that it has; they are complete, or new and empty. Without `owner` its node stays, and
   * it must not be up. With it the instance is that node's from here on: refused unless the data that it had is given up
   * (protected.ts, `isDataLost`). Value: the {@link Owner}.
   */
  | {
      readonly type: 'instance-disks';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number;
      readonly disk_template: string;
      readonly disks: readonly Omit<Disk, 'serial_no' | 'ctime' | 'mtime'>[];
      readonly owner?: { readonly node: string; readonly boot: number; readonly evidence: Evidence };
    }
  /** Refuses a name that is taken. Its disks stay where they are. Value: null. */
  | {
      readonly type: 'instance-rename';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number;
      readonly name: string;
    }
  /**
   * The instance has these disks from here on, in this order. New ones are entered, those that are left out are forgotten;
   * of those that it has, name, mode and size may be others. Value: null.
   */
  | {
      readonly type: 'disks-set';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number;
      readonly disks: readonly Omit<Disk, 'serial_no' | 'ctime' | 'mtime'>[];
      /** Those among them that are detached until now, and have not changed since they had that serial number. */
      readonly attach?: readonly {
        readonly uuid: string;
        readonly if_serial: number;
        /** For a mirrored instance: uuid of the new disk that is among them in its place, with its data. It is forgotten. */
        readonly copy?: string;
      }[];
      /** Those left out that are kept, detached, with that name and mode. */
      readonly detach?: readonly (Pick<Disk, 'uuid' | 'name' | 'mode'> & {
        /** Of a mirrored one, which is forgotten: the `file` disk that is kept in its place, with the data of the owner's copy. */
        readonly copy?: Pick<Disk, 'uuid' | 'logical_id'>;
      })[];
    }
  /** Forgets a detached disk, unless it has changed since it had that serial number. Value: null. */
  | { readonly type: 'disk-remove'; readonly time: number; readonly uuid: string; readonly if_serial: number }
  /** The NICs that it has from here on, their addresses as in `instance-add`. Value: the {@link Nic}s. */
  | {
      readonly type: 'instance-nics';
      readonly time: number;
      readonly uuid: string;
      readonly nics: readonly Nic[];
    }
  /** Keeps these disks and NICs, by uuid and as they are now, for the guest that runs. Result: null. */
  | {
      readonly type: 'devices-retire';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number;
      readonly disks: NonNullable<Instance['retired']>['disks'];
      readonly nics: readonly string[];
    }
  /** Frees all that `devices-retire` has kept. Result: null. */
  | { readonly type: 'devices-release'; readonly time: number; readonly uuid: string }
  /** Gives the instance to `owner.node` for its boot `owner.boot`, under an epoch that was never named before. Refused unless the epoch is `if_epoch` and the new owner's boot is its current one; with evidence `migrated`, unless that is where its migration goes. Ends a migration. Result: the new {@link Owner}. */
  | {
      readonly type: 'instance-owner';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number;
      readonly node: string;
      readonly boot: number;
      readonly evidence: Evidence;
      /** Of a migrated one: only the new owner's copies of its mirrored disks count, though the others have everything too. */
      readonly alone?: true;
      /** A person says that it is to go on from copies of its mirrored disks that are doubted since a recovery. */
      readonly doubted?: true;
      /** Of a migrated one: it goes on before all of its memory is there, so that its former process has to stay until `migration-end`. */
      readonly postcopy?: true;
    }
  /** The guest's state is to be sent to `node`, for its boot `boot`. Result: the {@link Migration}. */
  | {
      readonly type: 'migration-begin';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number;
      readonly node: string;
      readonly boot: number;
      readonly job: number;
    }
  /**
   * The guest stays where it is: from here on its copy can never be given it; or, after a switch, nothing is needed of its
   * former process any more. Of another job's, or none: no change.
   */
  | {
      readonly type: 'migration-end';
      readonly time: number;
      readonly uuid: string;
      readonly job: number;
    }
  /**
   * Only the owner's copies of these disks count from here on, each under a new epoch. Refused unless the instance and
   * every disk are in the epochs named. Value: null.
   */
  | {
      readonly type: 'mirror-alone';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number;
      readonly disks: readonly { readonly uuid: string; readonly if_epoch: number }[];
    }
  /** The disk gets larger. Its copies are to follow (apply-disk.ts). Value: null. */
  | {
      readonly type: 'disk-grow';
      readonly time: number;
      /** Of the instance. */
      readonly uuid: string;
      readonly if_epoch: number;
      readonly disk: string;
      /** MiB. */
      readonly size: number;
    }
  /**
   * The guest has ended, and stood still with nothing in flight before: both copies of these disks are the same. Value:
   * null.
   */
  | {
      readonly type: 'mirror-even';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number;
      readonly disks: readonly { readonly uuid: string; readonly if_epoch: number }[];
    }
  /** The owner's copy of this disk has answered an error. Value: null. */
  | {
      readonly type: 'mirror-failed';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number;
      readonly disk: string;
    }
  /** Every acknowledged write of this disk is in both copies, and none will be acknowledged without, in this epoch. Value: null. */
  | {
      readonly type: 'mirror-in-sync';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number;
      readonly disk: string;
      readonly if_disk_epoch: number;
    }
  /** The second copy of every disk of the instance is that node's from here on (null: there is none); it does not count before it is in sync. Value: null. */
  | {
      readonly type: 'mirror-secondary';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number;
      readonly node: string | null;
    }
  /** The node has removed what it had of a disk that is kept elsewhere. None, or the disk is gone: no change. Value: null. */
  | { readonly type: 'mirror-copy-gone'; readonly time: number; readonly disk: string; readonly node: string }
  | {
      readonly type: 'instance-remove';
      readonly time: number;
      readonly uuid: string;
      readonly if_epoch: number | null;
    }
  /** Adds first, then removes; checks Ganeti's limits. */
  | {
      readonly type: 'tags';
      readonly time: number;
      readonly kind: TagKind;
      readonly uuid: string;
      readonly add: readonly string[];
      readonly remove: readonly string[];
    }
  /** Result: job ids, in order; for a known request id the ids of then. A negative `depends[].job` counts back within this request (-1: the job before). */
  | {
      readonly type: 'job-submit';
      readonly time: number;
      readonly request_id: string;
      readonly jobs: readonly {
        readonly ops: readonly OpInput[];
        readonly priority: number;
        readonly depends: readonly { readonly job: number; readonly states: readonly OpStatus[] }[];
        readonly reason: readonly (readonly [string, string, number])[];
      }[];
    }
  /** Makes a rule of the job queue, or replaces the one with its uuid. Result: the uuid. */
  | { readonly type: 'filter-set'; readonly time: number; readonly filter: Omit<JobFilter, 'watermark'> }
  | { readonly type: 'filter-remove'; readonly time: number; readonly uuid: string }
  /** Whether new jobs are refused. What the cluster itself submits, it still does. */
  | { readonly type: 'queue-drain'; readonly time: number; readonly drained: boolean }
  /** queued/waiting -> running (or waiting, to show it); records its locks. */
  | {
      readonly type: 'job-start';
      readonly time: number;
      readonly job: number;
      readonly locks: readonly LockRequest[];
    }
  | {
      readonly type: 'job-cancel';
      readonly time: number;
      readonly job: number;
      /** One that has ended meanwhile is no error, and stays as it is. */
      readonly or_ended?: true;
      /** One that has begun stays as it is: Ganeti's rule. */
      readonly unless_begun?: true;
      /** For its ops that never began, as their result. */
      readonly why?: string;
    }
  | { readonly type: 'job-priority'; readonly time: number; readonly job: number; readonly priority: number }
  /** Jobs that have not begun are `waiting` (for locks) from now on, or `queued` again. */
  | {
      readonly type: 'jobs-wait';
      readonly time: number;
      readonly jobs: readonly number[];
      readonly waiting: boolean;
    }
  /** A job that runs does without these of its locks from now on. */
  | {
      readonly type: 'job-unlock';
      readonly time: number;
      readonly job: number;
      readonly locks: readonly string[];
    }
  /** Has a job wait at its next place to wait, and says why; null: lets it go on. Only some ops have such places. */
  | { readonly type: 'job-hold'; readonly time: number; readonly job: number; readonly why: string | null }
  | {
      readonly type: 'op-start';
      readonly time: number;
      readonly job: number;
      readonly op: number;
      readonly version: number;
    }
  | {
      readonly type: 'op-log';
      readonly time: number;
      readonly job: number;
      readonly op: number;
      readonly kind: string;
      readonly text: unknown;
    }
  | {
      readonly type: 'op-end';
      readonly time: number;
      readonly job: number;
      readonly op: number;
      readonly status: 'success' | 'error' | 'canceled';
      readonly result: unknown;
    }
  /** Ends the job with the status its ops give it; ops not ended become `canceled` or `error`; its steps are removed. */
  | {
      readonly type: 'job-end';
      readonly time: number;
      readonly job: number;
      readonly status: 'success' | 'error' | 'canceled';
    }
  /** Only for jobs that have ended. */
  | { readonly type: 'job-archive'; readonly time: number; readonly jobs: readonly number[] }
  | { readonly type: 'step-begin'; readonly time: number; readonly step: Omit<Step, 'status' | 'result'> }
  /** Result and configuration changes are one entry: either all `commands` apply and the step has its result, or nothing changes. For a step that only changes configuration or records what was learnt, `begin` carries the step itself: it begins and ends in this entry. */
  | {
      readonly type: 'step-end';
      readonly time: number;
      readonly job: number;
      readonly op: number;
      readonly step: number;
      readonly begin: Omit<Step, 'status' | 'result'> | null;
      readonly status: Exclude<Step['status'], 'open'>;
      readonly result: unknown;
      readonly commands: readonly Command[];
    }
  /** All or nothing. */
  | { readonly type: 'batch'; readonly time: number; readonly commands: readonly Command[] };

export interface NodeJoined {
  readonly uuid: string;
  readonly member: number;
}

/** Why a command changed nothing. Names follow Ganeti's error classes where it has one. */
export interface Refusal {
  readonly code: 'not-found' | 'exists' | 'stale' | 'in-use' | 'invalid' | 'denied' | 'full' | 'no-cluster';
  readonly message: string;
}

export type ApplyResult =
  | { readonly ok: true; readonly value: unknown }
  | { readonly ok: false; readonly error: Refusal };

export type OwnerResult = Owner;
