/**
 * The agent's local API: JSON lines over a unix socket (mode 0600). A request is `{id, method, params}`; the answer is
 * `{id, result}` or `{id, error}`; a streaming method sends `{id, event}` lines until its `{id, result}`.
 * The CLI is its first user; names of fields are Ganeti's where Ganeti has the thing.
 */

import type { BackupTargetKind } from '../../config/backups/backups.ts';
import { cluster_parameters } from '../../config/cluster/cluster-parameters.ts';
import type { Command } from '../../config/commands.ts';
import type { ApiToken, Evidence, IPolicy, Job, JobFilter, OpInput } from '../../config/model.ts';
import type { BackupEntry } from '../../drivers/backup-store/types.ts';
import type { Finding, HostCheckSettings } from '../../drivers/host/host-check.ts';
import type { LogCursor, LogPage } from '../../drivers/host/log-file.ts';
import type { Present } from '../../ganeti/trial.ts';
import type { EvacuationMode, LocalAction, NodeEvacuation } from '../../ops/planning/evacuation.ts';
import type { BalancePlan } from '../../placement/balance/balance-plan.ts';
import type { ClusterReport } from '../../placement/capacity/cluster-report.ts';
import type { MaintenancePlan } from '../../placement/maintenance/maintenance-plan.ts';
import type { PlacementCluster } from '../../placement/model/cluster.ts';
import type { AlertMethods } from '../alerts/alert-types.ts';
import type { Health, Readable } from '../health/health-types.ts';
import type { NodeFacts } from '../monitor/prometheus/fact-types.ts';
import type { History, Usage } from '../monitor/usage-types.ts';
import type { FieldDefinition, QueryAnswer, QueryFilter, QueryKind } from '../query/types.ts';
import type { MemberStanding } from '../voters/standing.ts';
import type { FailoverReport, StorageReport, WhatIf } from './plan-types.ts';

export type { ConsoleData } from '../../ops/opcodes/instance/console-data.ts';
export type { InstanceUsage, NodeUsage, Usage } from '../monitor/usage-types.ts';

export type { Cell, FieldDefinition, FieldKind, QueryKind } from '../query/types.ts';
export type { FailoverReport, WhatIf };

/** `next`: the command to try. `exit`: exit status for the CLI. */
/** Of the Ganeti whose interfaces Skein has: clients compare it. */
export const ganeti_version = '3.0.2';

export interface ApiError {
  readonly code:
    | 'not-found'
    | 'invalid'
    | 'exists'
    | 'refused'
    | 'no-quorum'
    | 'no-cluster'
    | 'timeout'
    | 'unavailable'
    | 'internal'
    | 'unknown-outcome';
  readonly message: string;
  readonly next: string;
}

/** What `cluster init` uses unless it is told otherwise. */
export const default_host_settings = {
  bridge: 'br0',
  file_storage_dir: cluster_parameters.file_storage_dir.default,
  shared_file_storage_dir: cluster_parameters.shared_file_storage_dir.default,
  qemu: true,
} as const satisfies HostCheckSettings;

export interface ApiMethods extends AlertMethods {
  /** Whether this host is ready to run guests. What is not given comes from the cluster, or from the defaults. */
  'host.check': { params: Partial<HostCheckSettings>; result: { findings: readonly Finding[] } };
  /** The last `lines` JSON lines of an agent's log, or those after `cursor`. Needs no leader. */
  'node.log': { params: { node?: string; lines: number; cursor?: LogCursor }; result: LogPage };
  /** What nodes and instances use now, and what one of them has used. Neither needs a leader. */
  usage: { params: Record<string, never>; result: Usage };
  'usage.history': { params: { kind: 'node' | 'instance'; name: string; seconds: number }; result: History };
  /** The figures of this node for Prometheus. Needs no leader. */
  'metrics.node': { params: Record<string, never>; result: NodeFacts };
  /** This agent alone, without quorum. */
  status: { params: Record<string, never>; result: AgentStatus };
  /** Needs no leader. Without `readable`, it covers all nodes and instances. */
  health: { params: { readable?: Readable }; result: Health };
  /** Creates a cluster of one on a host that is in none. */
  'cluster.init': { params: ClusterInitParams; result: { uuid: string; primary_ip?: string } };
  /** Joins this host to the cluster that made the token. Resolves when it is a member and has caught up. */
  'cluster.join': {
    params: { token: string; name?: string; primary_ip?: string; timeout_ms?: number };
    result: { name: string; member: number; cluster_name: string };
  };
  /**
   * Ends all guests of this host and forgets its membership. Refused while the cluster knows this host, or cannot be
   * asked, unless `force`.
   */
  'cluster.leave': { params: { force?: boolean }; result: { cluster_name: string; name: string } };
  /** What `cluster recover` would do here, and whether it may; asks every node directly, changes nothing. */
  'recover.look': { params: Record<string, never>; result: RecoverLook };
  /**
   * Makes this host the only voter of a new generation of its cluster, after a majority was lost for good. The agent
   * starts anew after the answer. `off`: nodes that are powered off and stay so, by the operator's word.
   */
  'cluster.recover': {
    params: { cluster_name: string; off?: readonly string[] };
    result: { cluster_name: string; generation: number; copy: string };
  };
  /** On a host that stands down: begins anew as a member of the generation that it heard of. Guests go on. */
  'cluster.follow': {
    params: { cluster_name: string };
    result: { cluster_name: string; generation: number; recovered_by: string; copy: string };
  };
  /** The operator's word, after a recovery, that a node not seen since is off. */
  'recover.word': { params: { node: string }; result: null };
  /** What a word that a node is off would mean. Linearizable. */
  'node.vouch-look': { params: { node: string }; result: VouchLook };
  /**
   * An operator's word that a node is off in that boot (its present one if not given). `refused` while the node is heard.
   * `horizon_ms`: after so much silence it counts.
   */
  'node.vouch': {
    params: { node: string; boot?: number; by: string; text: string };
    result: { horizon_ms: number };
  };
  'token.create': {
    params: {
      expires_s: number;
      group?: string;
      master_capable: boolean;
      vm_capable: boolean;
      /** `secondary_ip`, `ndparams`, `hv_state`, `disk_state`, as OP_NODE_SET_PARAMS takes them. */
      settings?: Readonly<Record<string, unknown>>;
    };
    result: { token: string; id: string; expires: number };
  };
  'ha.status': { params: Record<string, never>; result: HaStatus };
  /** What automatic repair would do if the node failed now. */
  'ha.what-if': { params: { node: string }; result: WhatIf };
  /** Recent node failures, newest first. */
  'ha.history': { params: Record<string, never>; result: { failovers: readonly FailoverReport[] } };
  'storage.pools': { params: Record<string, never>; result: StorageReport };
  /** For at most a day. */
  'ha.disarm': { params: { for_s: number }; result: null };
  /** Armed already: fine. */
  'ha.arm': { params: Record<string, never>; result: null };
  /** `lost`: names of the nodes that are declared so by it; null: the storm brake was not on. */
  'ha.lift-brake': { params: Record<string, never>; result: { lost: readonly string[] | null } };
  'token.revoke': { params: { id: string }; result: null };
  /**
   * Rows are plain objects: with every field, or with those of `fields` that the resource has; null where there is no value.
   * `names`: names, uuids or globs; empty: all. Linearizable unless `stale`.
   */
  query: {
    params: {
      resource: QueryKind;
      names?: readonly string[];
      fields?: readonly string[];
      stale?: boolean;
      ganeti?: boolean;
    };
    result: { rows: readonly Record<string, unknown>[]; stale_ms: number | null; index: number };
  };
  /**
   * As Ganeti answers: cells with a status. `fields` absent: all. `filter`: its wire form, or as people write it. `ganeti`: in
   * its words, mirrored disks are `drbd`.
   */
  query2: {
    params: {
      what: QueryKind;
      fields?: readonly string[];
      filter?: QueryFilter | string | null;
      names?: readonly string[];
      stale?: boolean;
      ganeti?: boolean;
      /** Of jobs: those in this node's archive, too. */
      archived?: boolean;
    };
    /** `unanswered`: nodes whose rows are missing, because they cannot be reached. */
    result: QueryAnswer & { stale_ms: number | null; index: number; unanswered?: readonly string[] };
  };
  /** The cluster as Ganeti tells of it (`/2/info` of the remote API). */
  'cluster.info': { params: Record<string, never>; result: Readonly<Record<string, unknown>> };
  /** What fields there are, or what those named are. */
  'query.fields': {
    params: { what: QueryKind; fields?: readonly string[] };
    result: { fields: readonly FieldDefinition[] };
  };
  /** The configuration as it is stored, without jobs and tokens. Linearizable. */
  'config.get': { params: Record<string, never>; result: Present };
  submit: {
    params: {
      request_id: string;
      jobs: readonly {
        ops: readonly OpInput[];
        priority?: number;
        depends?: readonly { job: number; states: readonly string[] }[];
        reason?: readonly (readonly [string, string, number])[];
      }[];
    };
    result: { jobs: readonly number[] };
  };
  /** Streams {@link JobEvent}s until the job has ended; result is the job. */
  'job.watch': { params: { job: number }; result: Job };
  /** `unless_begun`: one that runs goes on, as in Ganeti. */
  'job.cancel': {
    params: { job: number; unless_begun?: boolean };
    result: { canceled: boolean; message: string };
  };
  'job.priority': { params: { job: number; priority: number }; result: null };
  /** Has a job wait at its next place to wait; null: lets it go on. Only a maintenance has such places. */
  'job.hold': { params: { job: number; why: string | null }; result: null };
  /** Plans for the cluster as it is now. Linearizable. `lines`: for people. */
  'balance.plan': {
    params: {
      group?: string;
      max_moves: number;
      min_gain: number;
      gain_per_gib: number;
      gain_per_down_s: number;
      /** Whether instances count with the CPU load of the last ten minutes, instead of all alike. */
      measured_load?: boolean;
      /** Whether the plan may restart guests that cannot be migrated. The default is true. */
      allow_restart?: boolean;
    };
    /** `trouble`: what is wrong in the cluster, and would keep the job from proceeding. */
    result: { plan: BalancePlan; lines: readonly string[]; trouble?: string | null };
  };
  /** The cluster as the engine that places instances sees it now. Linearizable. The node that leads is the `master`. */
  'placement.cluster': { params: Record<string, never>; result: { cluster: PlacementCluster } };
  /** `refused`: why a job with these parameters would not begin; null: it would. */
  'evacuation.plan': {
    params: {
      node: string;
      to?: string;
      mode: EvacuationMode;
      allow_restart: boolean;
      local_disks?: LocalAction;
    };
    result: { plan: NodeEvacuation; refused: string | null };
  };
  'maintenance.plan': {
    params: { nodes: readonly string[]; group?: string; offline: boolean; at_once?: number };
    /** `trouble`: what is wrong in the cluster, and would keep the job from proceeding. */
    result: { plan: MaintenancePlan; lines: readonly string[]; trouble?: string | null };
  };
  'job.archive': { params: { jobs: readonly number[] }; result: { archived: number } };
  /** Those that ended at least so long ago, and on which no other waits. */
  'job.autoarchive': { params: { age_s: number }; result: { archived: number } };
  /** In the order in which they are looked at. */
  'filter.list': { params: Record<string, never>; result: { filters: readonly JobFilter[] } };
  /** Makes a rule of the job queue, or replaces the one with that uuid. */
  'filter.set': {
    params: {
      uuid?: string;
      priority?: number;
      predicates?: readonly unknown[];
      action?: unknown;
      reason?: readonly unknown[];
    };
    result: { uuid: string };
  };
  'filter.delete': { params: { uuid: string }; result: null };
  'instance.consoles': { params: { instance: string }; result: InstanceConsoles };
  /** `rights` may contain the names of presets. */
  'user.add': { params: { name: string; password: string; rights: readonly string[] }; result: null };
  /** `totp` is an offered secret with a code that belongs to it, or null to disable TOTP. */
  'user.set': {
    params: {
      name: string;
      password?: string;
      rights?: readonly string[];
      totp?: { secret: string; code: string } | null;
    };
    result: null;
  };
  'user.remove': { params: { name: string }; result: null };
  'user.list': { params: Record<string, never>; result: { users: readonly UserRow[] } };
  'user.totp-offer': { params: { name: string }; result: TotpOffer };
  /** The token is told this once. `expires_s` null: never. */
  'api-token.add': {
    params: { name: string; rights: readonly string[]; expires_s: number | null };
    result: { token: string };
  };
  'api-token.list': {
    params: Record<string, never>;
    result: { tokens: readonly Omit<ApiToken, 'secret_hash'>[] };
  };
  'api-token.remove': { params: { name: string }; result: null };
  'queue.info': {
    params: Record<string, never>;
    result: { drained: boolean; running: number; waiting: number };
  };
  /** A drained queue takes no new jobs but the cluster's own. */
  'queue.drain': { params: { drained: boolean }; result: null };
  'job.why': { params: { job: number }; result: { why: string | null } };
  /** Runs a command line on a member's host, as root; `output` is the end of what it said. */
  'node.command': {
    params: { node: string; command: string; timeout_s: number };
    result: { code: number; output: string };
  };
  /** Puts a file of this host on a member's host, under the same path. */
  'node.copy-file': { params: { node: string; path: string }; result: null };
  /** Streams {@link ClusterEvent}s from `since` (log index; 0: from now) until the client goes. */
  events: { params: { since?: number }; result: null };
  /** Where an instance's console is. After the answer, if `attach`, the connection becomes the raw byte stream, wherever in the cluster the guest runs. */
  'instance.console': {
    params: { instance: string; attach: boolean };
    /** `started_paused`: the guest was started paused and has not run yet. */
    result: { node: string; kind: string; message: string; started_paused?: true };
  };
  /** The end of what the guest has written to its serial console on its present node. */
  'instance.console-log': { params: { instance: string }; result: { node: string; base64: string } };
  /** Whether the hypervisor on the instance's node accepts its parameters. Nothing is started. */
  'instance.dry-start': {
    params: { instance: string };
    result: { problem: string | null; unchecked: readonly string[] };
  };
  /** With `targets_only` no target is read. */
  'backup.list': {
    /** `own_only` leaves out the backups that have `other_instance`. */
    params: {
      instance?: string;
      target?: string;
      targets_only?: boolean;
      own_only?: boolean;
      stale?: boolean;
    };
    result: {
      /** By instance, oldest first. */
      backups: readonly (Omit<BackupEntry, 'original_uuid'> & {
        readonly target: string;
        /** It does not belong to the instance that has this name now. */
        readonly other_instance: boolean;
        /** The present name of that other instance, if it still exists. */
        readonly renamed_to: string | null;
        /** In the list of one instance: the name that it is filed under, if the instance has been renamed since. */
        readonly former_name: string | null;
      })[];
      /** `node` is a name. `error` says why the target could not be read. */
      targets: readonly {
        name: string;
        kind: BackupTargetKind;
        location: string;
        node: string | null;
        error: string | null;
        warning: string | null;
      }[];
    };
  };
  'instance.why': {
    params: { instance: string };
    result: {
      lines: readonly string[];
      log: readonly { time: number; epoch: number; from: string; to: string; evidence: Evidence }[];
    };
  };
  /** What the cluster still holds, and what losses would do. `lost`: only that, of `n3`, `n3,n4`, `rack:r7`, `2` or `rack`. Linearizable. */
  'cluster.capacity': {
    params: { disk_template?: string; lost?: string };
    result: ClusterReport;
  };
  /** As the leader sees the group. */
  'raft.status': { params: Record<string, never>; result: RaftStatus };
  'raft.transfer': { params: { to?: string }; result: null };
  /** Hands the lead on, stops serving; guests go on. */
  'agent.stop': { params: Record<string, never>; result: null };
  /** For tests: proposes a raw command. Only when the agent was started with SKEIN_TEST=1. */
  'test.propose': { params: { command: Command }; result: unknown };
  /** For tests: writes the state image of this agent. Only with SKEIN_TEST=1. */
  'test.flush': { params: Record<string, never>; result: null };
  /** For tests: this agent's process dies at the job's n-th entry that it proposes (null: only counts). Answers the entries counted since the last order. */
  'test.crash': {
    params: { job: number; entry: number | null; moment: 'before' | 'during' | 'after' };
    result: { seen: readonly string[] };
  };
}

export interface RecoverLook {
  readonly cluster_name: string;
  /** Of this node. */
  readonly name: string;
  /** Why it may not be recovered here, and what to do instead; null: it may. */
  readonly refusal: string | null;
  readonly next: string;
  /** Where this host's log ends; `time` in Unix seconds, null: of a command that is in the log no more. */
  readonly last: { readonly index: number; readonly term: number; readonly time: number | null };
  readonly commit: number;
  /** This one first. `silent_since` in Unix seconds, null: it answers, or was not heard since this agent started. */
  readonly nodes: readonly {
    readonly name: string;
    readonly voter: boolean;
    readonly answers: boolean;
    readonly silent_since: number | null;
    readonly last_index: number | null;
  }[];
  /** Jobs that have not ended. */
  readonly jobs: readonly number[];
  readonly instances: readonly { readonly name: string; readonly node: string; readonly guarded: boolean }[];
  /** After an earlier recovery: nodes not seen since. */
  readonly unseen: readonly { readonly name: string; readonly word: boolean }[];
}

export interface HaStatus {
  /** What a cluster of one or two hosts cannot do; '': it has more. */
  readonly too_few: string;
  /** What holds repair back now, such as the storm brake, and the way on; '': nothing. */
  readonly held: string;
  readonly disarmed: { readonly left_s: number } | null;
  /** Names of nodes that were disarmed and have not said yet that they guard their guests again. */
  readonly unconfirmed: readonly string[];
  /** The instances whose repair is under way or would wait for a job. Agents of earlier releases leave this out. */
  readonly jobs?: readonly { readonly instance: string; readonly reason: string }[];
  /** Nodes without a watchdog that is proven, and why. */
  readonly time_only: readonly { readonly node: string; readonly reason: string }[];
}

/** Of what is to run on a node: what would be started elsewhere, and what would stay. */
export interface VouchLook {
  readonly name: string;
  readonly boot: number;
  readonly moves: readonly string[];
  readonly stays: readonly string[];
  /** Made anew, on empty disks, once the node is marked offline too. */
  readonly given_up: readonly string[];
  readonly offline: boolean;
}

export interface RaftStatus {
  readonly leader: string;
  readonly term: number;
  /** What the choice of voters lacks or waits for; '' when all is as it should be. */
  readonly waits_for: string;
  readonly members: readonly MemberStanding[];
}

export interface ClusterInitParams {
  readonly cluster_name: string;
  readonly node_name: string;
  /** Absent: the address that the agent listens on, or the host's only obvious one. */
  readonly primary_ip?: string;
  readonly master_ip: string;
  readonly master_netdev: string;
  readonly master_netmask: number;
  readonly enabled_hypervisors: readonly string[];
  readonly enabled_disk_templates: readonly string[];
  readonly file_storage_dir: string;
  readonly shared_file_storage_dir: string;
  readonly nicparams: Readonly<Record<string, string>>;
  readonly hvparams: Readonly<Record<string, Readonly<Record<string, string | number | boolean | null>>>>;
  readonly ha: Readonly<Record<string, string | number>>;
  readonly candidate_pool_size: number;
  /** What of the instance policy is not to be the built-in value. */
  readonly ipolicy?: Partial<IPolicy>;
  /** Absent: the primary one. */
  readonly secondary_ip?: string;
  /** Further parameters, as OP_CLUSTER_SET_PARAMS takes them. */
  readonly settings?: Readonly<Record<string, unknown>>;
}

export interface AgentStatus {
  readonly version: string;
  readonly node_version: string;
  readonly name: string;
  readonly member: number;
  readonly peer_id: string;
  readonly in_cluster: boolean;
  readonly role: string;
  readonly term: number;
  readonly leader: string;
  readonly established: boolean;
  /** Numbers of the members of the Raft group, voters first, as this host's log has them. */
  readonly raft_members: readonly number[];
  readonly commit: number;
  readonly applied: number;
  readonly boot: number;
  readonly lease_left_ms: number;
  readonly lease_valid: boolean;
  readonly master_ip_held: boolean;
  readonly keeper: boolean;
  /** `up`: a connection is open. For a node that this host connects to only on demand, the leader's view counts too. */
  readonly peers: readonly { name: string; member: number; up: boolean }[];
  /** The number of nodes to which a connection is open. Older agents do not report it. */
  readonly connections?: number;
  readonly guests: readonly { name: string; state: string; epoch: number }[];
  readonly warnings: readonly string[];
  readonly pid: number;
  readonly keeper_pid: number;
  readonly state_hash: string;
}

export type JobEvent =
  | { readonly type: 'job'; readonly job: Job }
  | {
      readonly type: 'progress';
      readonly op: number;
      readonly step: string;
      readonly text: string;
      readonly done: number | null;
      readonly total: number | null;
      readonly eta_s: number | null;
    };

export interface ClusterEvent {
  readonly index: number;
  readonly time: number;
  /** e.g. `node`, `instance`, `job`, `leader`. */
  readonly kind: string;
  readonly name: string;
  readonly text: string;
}

export interface UserRow {
  readonly name: string;
  readonly uuid: string;
  readonly rights: readonly string[];
  readonly totp: boolean;
  /** The number of sessions that have not expired. */
  readonly sessions: number;
}

/** A new TOTP secret, in the forms that authenticator apps accept. */
export interface TotpOffer {
  /** In base32. */
  readonly secret: string;
  readonly uri: string;
  /** The rows of a QR code of the URI, without a border. True is dark. */
  readonly qr: readonly (readonly boolean[])[];
}

export interface InstanceConsoles {
  readonly name: string;
  readonly uuid: string;
  readonly running: boolean;
  /** Why a console cannot be opened, and what to set. Null if it can. */
  readonly missing: Readonly<Record<'serial' | 'vnc' | 'spice', string | null>>;
  /** `ca` is null unless the port uses TLS. */
  readonly spice: { readonly host: string; readonly port: number; readonly ca: string | null } | null;
}
