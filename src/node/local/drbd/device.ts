/**
 * Keeps one DRBD device in line with the Raft log. Changes to the device are queued and run one at a time,
 * and a turn is one place in that queue. A pass repeatedly takes the step that decide.ts chooses, such as
 * connecting or promoting, until the device is as the Raft log requires.
 *
 * The owner is the node that runs the instance. DRBD calls its fence-peer handler to ask whether it may write
 * without the other replica, the peer. A kept replica is one that was replaced, but whose data has not been
 * deleted yet.
 */

import { isKeptOn } from '../../../config/disks/kept-replicas.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import { openChoice } from '../../../config/ha/good-replica.ts';
import { secondaryLeaves } from '../../../config/ha/planned-shutdown.ts';
import type { ReplicationStatus } from '../../../drivers/storage/replication.ts';
import type { DiskSpec, DiskUse } from '../../../drivers/storage/types.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { createQueue } from '../../../runtime/turns.ts';
import type { MirrorLeft } from '../mirror/disk-memory.ts';
import { decide, dropsConnection, type ReplicaView, type Step } from './decide.ts';
import type { ReplicaDeps } from './deps.ts';
import { freezesPeer, OwnerWait } from './owner-wait.ts';
import { PeerWatch } from './peer-watch.ts';
import { type LocalReplica, localSpec, recordedReplica, unrecordedReplica } from './records.ts';
import { carryOut, type DeviceMemory, pairOf, recordAlone, settingsOf } from './steps.ts';

/** No valid sequence needs this many steps. The limit ends a pass if DRBD keeps undoing a step. */
const steps_per_pass = 8;
const retry_min_ms = 500;
const retry_max_ms = 4_000;
const reattach_max_ms = 300_000;
const activate_timeout_ms = 30_000;
const poll_ms = 100;
const alone_attempts = 3;

export class DrbdDevice {
  readonly #deps: ReplicaDeps;
  readonly #uuid: string;
  readonly #memory: DeviceMemory = {
    settings: null,
    pair: null,
    link: null,
    is_fencing_off: false,
    volume: 'present',
    resume_until_ms: 0,
  };
  /**
   * The disk's specification if a job is using the disk before it is recorded in the Raft log, otherwise
   * null.
   */
  #unrecorded: DiskSpec | null = null;
  readonly #queue = createQueue();
  /** Calls of the fence-peer handler that are not answered yet. */
  #questions = 0;
  #status: ReplicationStatus | null = null;
  #problem = '';
  /** This node has only a kept replica, and its device has already been taken down. */
  #is_down = false;
  readonly #peer: PeerWatch;
  readonly #owner_wait: OwnerWait;
  /** Steps that were taken since the device was last settled, and when each may be repeated. */
  readonly #retries = new Map<string, { readonly at_ms: number; readonly repeats: number }>();

  constructor(deps: ReplicaDeps, uuid: string) {
    this.#deps = deps;
    this.#uuid = uuid;
    this.#peer = new PeerWatch(deps, uuid);
    this.#owner_wait = new OwnerWait(deps, uuid);
  }

  /** True if no change or fence-peer call is in progress, and no job is preparing the disk. */
  get is_idle(): boolean {
    return this.#queue.size() === 0 && this.#questions === 0 && this.#unrecorded === null;
  }

  inTurn<T>(act: () => Promise<T>): Promise<T> {
    return this.#queue.take(act);
  }

  /** Starts a pass, unless a change to the device is already running or queued. */
  check(): void {
    if (this.#queue.size() === 0) void this.inTurn(() => this.#pass(null));
  }

  /**
   * Forgets how the device was configured. Call it with the disk after its volumes were created, or with null
   * before they are removed.
   */
  reset(spec: DiskSpec | null): void {
    this.#unrecorded = this.#deps.state.get('disks', this.#uuid) === undefined ? spec : null;
    Object.assign(this.#memory, {
      settings: null,
      pair: null,
      link: null,
      volume: spec ? 'present' : 'removed',
    });
    this.#retries.clear();
  }

  /** Call it in the turn of a job step that may turn fencing on, so that the next pass knows the setting. */
  forgetFencing(): void {
    if (this.#memory.is_fencing_off) Object.assign(this.#memory, { settings: null, is_fencing_off: false });
  }

  /** Makes this side primary, if the Raft log allows that. */
  async activate(spec: DiskSpec, use: DiskUse): Promise<void> {
    const { env, state } = this.#deps;
    if (state.get('disks', spec.uuid) === undefined) this.#unrecorded = spec;
    this.#retries.clear();
    const end_ms = env.now_ms() + activate_timeout_ms;
    for (;;) {
      const replica = this.#replica();
      // A device that is still primary needs no Raft log entry, so the log cannot be relied on to refuse.
      const choice = replica?.instance && openChoice(state, replica.instance);
      if (choice) throw new Error(choice);
      const may_use = replica?.record.part === (use === 'migration' ? 'target' : 'owner');
      const reason = may_use ? await this.inTurn(() => this.#pass(use)) : 'this is not its primary node';
      if (reason === null) return;
      // The failover of a lost source waits for the migration to fail.
      const source = use === 'migration' && state.get('nodes', this.#replica()?.peer_node ?? '');
      if (!may_use || (source && isLost(source)) || env.now_ms() >= end_ms || this.#deps.isStopped())
        throw new Error(`cannot activate disk ${spec.index} of ${spec.instance_name}: ${reason}`);
      await sleep(this.#deps.env, poll_ms);
    }
  }

  /**
   * Answers the fence-peer handler. Waiting for a turn would deadlock, because DRBD also asks during a
   * `promote` step.
   */
  async mayWriteAlone(): Promise<boolean> {
    this.#questions += 1;
    try {
      for (let attempt = 1; attempt <= alone_attempts; attempt += 1) {
        const replica = this.#replica();
        if (replica?.record.part !== 'owner' || this.#deps.isStopped()) return false;
        try {
          await recordAlone(this.#deps, replica);
          return this.#replica()?.record.part === 'owner';
        } catch (error) {
          this.#report('record-alone', error as Error);
        }
        await sleep(this.#deps.env, poll_ms);
      }
      return false;
    } finally {
      this.#questions -= 1;
    }
  }

  /**
   * Returns whether this side is primary, and is connected, connecting or frozen. A host that shuts down
   * waits while this is true. Frozen counts because a disconnect freezes the writes too, and resuming them
   * needs the quorum. The result is also true if the status cannot be read. The status of the last pass is
   * not used, because a restarted agent has none.
   */
  async isReplicating(): Promise<boolean> {
    const replica = this.#replica();
    if (replica === null) return false;
    try {
      const status = await this.#deps.replication.status(replica.spec);
      return status?.role === 'primary' && (status.connection !== 'standalone' || status.frozen);
    } catch {
      return true;
    }
  }

  /**
   * Returns the progress of the resync, or null unless this node owns the instance and the peer is out of
   * sync.
   */
  progress(): MirrorLeft | null {
    const [replica, status] = [this.#replica(), this.#status];
    if (replica?.record.part !== 'owner' || replica.record.peer !== 'out-of-sync' || status === null)
      return null;
    return this.#peer.progress(replica, status);
  }

  #replica(): LocalReplica | null {
    const { state, node_uuid } = this.#deps;
    const disk = state.get('disks', this.#uuid);
    if (disk === undefined) return this.#unrecorded && unrecordedReplica(this.#unrecorded, node_uuid);
    this.#unrecorded = null;
    return recordedReplica(state, disk, node_uuid);
  }

  /**
   * Resolves to null if the device is as it should be, and otherwise to the reason why not. Never rejects.
   */
  async #pass(wanted: DiskUse | null): Promise<string | null> {
    let step: Step = { kind: 'done' };
    try {
      for (let count = 0; count < steps_per_pass && !this.#deps.isStopped(); count += 1) {
        const replica = this.#replica();
        if (replica === null) {
          await this.#takeDownIfKept();
          return 'this node has no replica of it';
        }
        this.#is_down = false;
        step = await this.#nextStep(replica, wanted);
        if (this.#owner_wait.mustWait(dropsConnection(step, replica.record) && freezesPeer(this.#status)))
          return 'its primary node has not disconnected yet';
        if (step.kind === 'wait') return step.reason;
        if (step.kind === 'done') return this.#settled(replica);
        if (!this.#mayTake(step)) break;
        await carryOut(this.#deps, replica, this.#memory, step);
      }
    } catch (error) {
      this.#report(step.kind, error as Error);
    }
    return this.#problem || `DRBD has not completed the step "${step.kind}"`;
  }

  /**
   * A kept replica must not connect, because the owner would mistake it for its replacement and overwrite it.
   */
  async #takeDownIfKept(): Promise<void> {
    const { state, node_uuid, replication } = this.#deps;
    const disk = state.get('disks', this.#uuid);
    if (this.#is_down || !disk || !isKeptOn(disk.mirror, node_uuid)) return;
    const spec = localSpec(volumeSpec(disk, '', 0), node_uuid);
    const is_current = this.#deps.mayStart() === null;
    const is_waiting = this.#owner_wait.mustWait(
      is_current && freezesPeer(await replication.anyStatus(spec)),
    );
    if (!is_current || is_waiting || !this.#mayTake({ kind: 'disconnect' })) return;
    Object.assign(this.#memory, { settings: null, pair: null, link: null });
    await replication.down(spec);
    this.#is_down = true;
  }

  async #nextStep(replica: LocalReplica, wanted: DiskUse | null): Promise<Step> {
    const [deps, memory] = [this.#deps, this.#memory];
    const is_current = deps.mayStart() === null;
    const was_asked = this.#questions > 0;
    const status = await deps.replication.status(replica.spec);
    this.#status = status;
    this.#peer.note(replica, status);
    const pair = pairOf(deps, replica);
    // If both replicas are in sync, a connection that was set up before this agent process started must lead
    // to the right peer, and can stay.
    if (is_current && replica.mirror.in_sync.length > 1) memory.pair ??= pair;
    const view: ReplicaView = {
      record: replica.record,
      status,
      is_current,
      wanted,
      link: memory.link,
      is_missing: memory.volume === 'missing',
      configured: memory.settings === settingsOf(deps, replica),
      knows_peer: memory.pair === pair,
      is_fencing_off: memory.is_fencing_off,
      peer_leaves:
        replica.instance !== null &&
        replica.peer_node !== null &&
        secondaryLeaves(deps.state, replica.peer_node),
      // The peer is not recorded as in sync while a permission to write alone is on its way to DRBD. That
      // permission could take effect after the next loss of the peer, which would then miss writes while it
      // is marked as in sync.
      may_record_sync:
        !this.#peer.awaits_repair &&
        replica.instance !== null &&
        !was_asked &&
        this.#questions === 0 &&
        deps.env.now_ms() >= memory.resume_until_ms,
    };
    const step = decide(view);
    const is_answering = step.kind === 'resume-alone' && this.#questions > 0;
    return is_answering ? { kind: 'wait', reason: 'its writes are frozen' } : step;
  }

  /**
   * Returns whether the step may be taken now. A step that has to be repeated, because it failed or its
   * effect did not last, is retried with exponential backoff.
   */
  #mayTake(step: Step): boolean {
    const now_ms = this.#deps.env.now_ms();
    const key = JSON.stringify(step);
    const last = this.#retries.get(key);
    if (last !== undefined && now_ms < last.at_ms) return false;
    const limits: Partial<Record<Step['kind'], number>> = {
      reattach: reattach_max_ms,
      up: retry_max_ms,
      connect: retry_max_ms,
    };
    const repeats = last ? last.repeats + 1 : 0;
    const wait_ms = backoffDelay(retry_min_ms, limits[step.kind] ?? retry_min_ms, repeats);
    this.#retries.set(key, { at_ms: now_ms + wait_ms, repeats });
    return true;
  }

  #settled({ mirror }: LocalReplica): null {
    this.#problem = '';
    if (mirror.in_sync.length > 1 && this.#status?.connection === 'connected') this.#retries.clear();
    return null;
  }

  #report(step: string, { message }: Error): void {
    if (message !== this.#problem && !this.#deps.isStopped())
      this.#deps.env.log('info', 'a DRBD step failed and will be retried', {
        disk: this.#uuid,
        step,
        error: message,
      });
    this.#problem = message;
  }
}
