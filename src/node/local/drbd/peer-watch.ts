/** Follows, on the node that runs the instance, how the other replica of a DRBD disk fails. */
import { failed_volume } from '../../../config/disks/drbd.ts';
import { copyPatienceMs, haParams } from '../../../config/ha/ha-settings.ts';
import type { ReplicationStatus } from '../../../drivers/storage/replication.ts';
import type { MirrorLeft } from '../mirror/disk-memory.ts';
import { relapse_rest_ms, SecondaryFailures } from '../mirror/failing.ts';
import { noteTimeout } from '../mirror/timeouts.ts';
import { isConnected } from './decide.ts';
import type { DrbdLoopDeps } from './deps.ts';
import type { LocalReplica } from './records.ts';

/** A new replica needs this long to connect, and a resync may pause for this long under the guest's load. */
const stalled_after_ms = 20_000;

export class PeerWatch {
  readonly #deps: DrbdLoopDeps;
  readonly #disk: string;
  #failures = new SecondaryFailures();
  /** A peer that cannot reattach its volume does not connect, so this stays set without a connection. */
  #is_detached = false;
  #was_connected = false;
  #left_bytes = 0;
  #advanced_ms: number;
  #in_sync_ms = Number.NEGATIVE_INFINITY;

  constructor(deps: DrbdLoopDeps, disk: string) {
    this.#deps = deps;
    this.#disk = disk;
    this.#advanced_ms = deps.env.now_ms();
  }

  /** Whether the peer should stay recorded as out of sync for now, so that repair can replace it. */
  get awaits_repair(): boolean {
    return this.#deps.env.now_ms() - this.#in_sync_ms < relapse_rest_ms && this.#keepsFailing();
  }

  note({ mirror, record }: LocalReplica, status: ReplicationStatus | null): void {
    const now_ms = this.#deps.env.now_ms();
    const is_owner = record.part === 'owner';
    if (!is_owner) this.#failures = new SecondaryFailures();
    if (this.#failures.follow(mirror.since, now_ms) || !is_owner || status === null) {
      this.#is_detached = false;
      this.#was_connected = false;
      this.#advanced_ms = now_ms;
      return;
    }
    const is_connected = isConnected(status);
    const is_in_sync = mirror.in_sync.length > 1;
    if (is_connected) this.#is_detached = status.peer_data === 'detached';
    if (is_in_sync) this.#in_sync_ms = now_ms;
    if (is_in_sync || status.peer_data === 'up-to-date' || status.out_of_sync_bytes < this.#left_bytes)
      this.#advanced_ms = now_ms;
    this.#left_bytes = status.out_of_sync_bytes;
    const is_stalled = now_ms - this.#advanced_ms >= stalled_after_ms;
    if (this.#is_detached) this.#failures.noteError(now_ms);
    else if (is_stalled || (this.#was_connected && !is_connected))
      noteTimeout(this.#deps, this.#disk, this.#failures);
    this.#was_connected ||= is_connected;
  }

  /** Describes a peer that is out of sync. */
  progress({ mirror }: LocalReplica, status: ReplicationStatus): MirrorLeft {
    const is_known = this.#failures.isAbout(mirror.since);
    const lasts = is_known && this.#keepsFailing();
    const left = {
      disk: this.#disk,
      left_bytes: status.out_of_sync_bytes,
      ...(lasts && { keeps_failing: mirror.since }),
    };
    if (is_known && this.#is_detached) return { ...left, problem: failed_volume };
    if (!isConnected(status)) return { ...left, problem: 'DRBD is not connected' };
    return lasts ? { ...left, stalled: true, stall_cause: 'the replica hangs or often fails' } : left;
  }

  #keepsFailing(): boolean {
    const { env, state } = this.#deps;
    return this.#failures.keepsFailing(env.now_ms(), copyPatienceMs(haParams(state)));
  }
}
