/**
 * Reacts when this host's data directory turns out to be an old copy, as after a restore from a backup
 * (docs/internals/consensus.md). The member stops voting, so that the leader rebuilds it like a member with a
 * damaged Raft log. The host starts no guests until it has a boot number that the cluster has never seen.
 * That number counts the host's reboots, and is kept by the keeper (the host's supervisor process).
 *
 * Lost Raft entries are detected by the replica and by witnesses.ts. This file itself compares the host's
 * boot number with the cluster's record.
 */
import type { StateView } from '../../../config/api.ts';
import type { Node } from '../../../config/model.ts';
import { describeFault, type ReplicaApi } from '../../../consensus/index.ts';
import type { KeeperClient } from '../../../keeper/keeper-client.ts';
import { isBoundToBoot } from '../../../keeper/keeper-file.ts';
import type { HostProblem } from '../../../ops/host-problems.ts';
import type { Env } from '../../../runtime/env.ts';
import { type Pause, startTask, type Task } from '../../../runtime/task.ts';
import { createQueue } from '../../../runtime/turns.ts';
import type { Host } from '../../base/host/host.ts';
import type { MemberFile } from './member-file.ts';
import { damageOf, type RestoreRecord, restoreDamage, writeRestoreRecord } from './restore-record.ts';

export interface RestoreWatchDeps {
  readonly env: Pick<Env, 'after' | 'now_ms' | 'log' | 'fatal'>;
  readonly host: Pick<Host, 'membership'>;
  readonly keeper: Pick<KeeperClient, 'boot' | 'boot_id' | 'processes_at_start' | 'list' | 'raiseBoot'>;
  readonly state: Pick<StateView, 'get'>;
  readonly file: Pick<MemberFile, 'node_uuid' | 'member' | 'generation'>;
  restart(reason: string): void;
}

export interface RunningMember {
  readonly replica: Pick<ReplicaApi, 'markFaulty'>;
  /** Resolves when the state has everything that was committed before the call. */
  catchUp(): Promise<void>;
}

export const restore_message = 'the data directory of this host has gone back in time';

const retry_ms = 1_000;
const keeper_retry_ms = 10_000;
/**
 * How long the problem is reported. The repair takes only seconds, which would be too short for anyone to
 * notice the alert.
 */
const reported_for_ms = 3_600_000;

/**
 * Returns a description if the cluster's record proves that the host's boot counter was set back, and
 * otherwise null.
 */
export function bootConflict(
  recorded: Pick<Node, 'boot' | 'machine'> | undefined,
  own: Pick<KeeperClient, 'boot' | 'boot_id'>,
): string | null {
  if (recorded === undefined) return null;
  if (recorded.boot > own.boot) return `it is in boot ${own.boot}, but was already in boot ${recorded.boot}`;
  if (recorded.boot === own.boot && (recorded.machine?.boot_id ?? own.boot_id) !== own.boot_id)
    return `it has used the boot number ${own.boot} in an earlier boot`;
  return null;
}

export class RestoreWatch {
  readonly #deps: RestoreWatchDeps;
  #record: RestoreRecord | null;
  #member: RunningMember | null = null;
  /**
   * True once the cluster has accepted this boot, which means that it has had a lease with a current state. A
   * higher boot number that is recorded afterwards comes from a clone, and does not show that this data
   * directory is old.
   */
  #was_accepted: boolean;
  /** True once the keeper has a new boot number, which takes effect only when the agent restarts. */
  #is_replaced = false;
  readonly #writes = createQueue();
  readonly #replacement: Task;

  constructor(deps: RestoreWatchDeps, record: RestoreRecord | null) {
    this.#deps = deps;
    this.#record = record;
    this.#was_accepted = deps.keeper.processes_at_start.some(isBoundToBoot);
    this.#replacement = startTask(deps.env, null, {
      run: (signal) => this.#replaceBoot(this.#member!, signal),
    });
  }

  start(member: RunningMember): void {
    this.#member = member;
    if (this.#record?.needs_boot) this.#replacement.wake();
    this.checkBoot();
  }

  /** Call it when entries were applied. */
  checkBoot(): void {
    const proof = this.#needsBoot() || this.#was_accepted ? null : this.#conflict();
    if (proof !== null) this.found(proof);
  }

  found(proof: string): void {
    const { env, keeper, file } = this.#deps;
    const member = this.#member!;
    member.replica.markFaulty(describeFault({ ...restoreDamage(proof), offset: 0, index: 0 }));
    const was_waiting = this.#needsBoot();
    if (this.#replacement.signal.aborted || (was_waiting && damageOf(this.#record, file))) return;
    env.log('error', restore_message, {
      proof,
      next: 'this host rejoins automatically; see skein raft status',
    });
    this.#store({
      proof,
      member: file.member,
      generation: file.generation,
      needs_boot: true,
      boot_id: keeper.boot_id,
      found_ms: env.now_ms(),
    });
    if (!was_waiting) this.#replacement.wake();
  }

  /** Returns why no guest may start now, or null. `lease_refusal` is the same answer from the lease. */
  startRefusal(lease_refusal: string | null): string | null {
    if (this.#needsBoot() || (!this.#was_accepted && this.#conflict() !== null))
      return 'this node waits for a new boot number, because its data directory is an old copy';
    if (lease_refusal === null) this.#was_accepted = true;
    return lease_refusal;
  }

  /**
   * Whether the state has been current at some point since the data directory could last have been replaced.
   */
  isVerified(): boolean {
    return this.#was_accepted || this.#deps.keeper.processes_at_start.length > 0;
  }

  problems(): readonly HostProblem[] {
    const { env, keeper } = this.#deps;
    const record = this.#record;
    if (record === null) return [];
    const is_recent = record.boot_id === keeper.boot_id && env.now_ms() - record.found_ms < reported_for_ms;
    if (!is_recent && !record.needs_boot) return [];
    return [
      {
        id: 'restored',
        kind: 'data-directory-restored',
        severity: 'warning',
        text: `was probably restored from a backup: ${record.proof}`,
        remedy:
          'The node rejoins automatically; see "skein raft status". Check whether other files or disks of that host are old too.',
      },
    ];
  }

  /** Resolves when all writes have finished. */
  stop(): Promise<void> {
    this.#replacement.stop();
    return this.#writes.settled();
  }

  #needsBoot(): boolean {
    return this.#is_replaced || this.#record?.needs_boot === true;
  }

  #recorded(): Node | undefined {
    return this.#deps.state.get('nodes', this.#deps.file.node_uuid);
  }

  #conflict(): string | null {
    return bootConflict(this.#recorded(), this.#deps.keeper);
  }

  #store(record: RestoreRecord): void {
    const { env, host } = this.#deps;
    this.#record = record;
    void this.#writes.take(() =>
      writeRestoreRecord(host.membership, record).catch((error: Error) =>
        env.fatal(`cannot write restored.json: ${error.message}`, error),
      ),
    );
  }

  /**
   * Gets a new boot number from the keeper, even if the current one does not conflict with the cluster's
   * record. That record may lack the kernel's boot ID, and the old directory may not show which guests the
   * keeper has given up for failover under this number.
   */
  async #replaceBoot(member: RunningMember, signal: AbortSignal): Promise<Pause> {
    const { env, keeper } = this.#deps;
    try {
      // A new number would hide the conflict from the next agent, so the finding must be on disk first.
      await this.#writes.settled();
      // Catch up first, because an old state lacks the highest boot number that has been used.
      await member.catchUp();
    } catch {
      return retry_ms;
    }
    if (signal.aborted) return null;
    try {
      // Raising the boot number kills the running guests, so keep a number that has no conflict if guests
      // already run under it.
      if (this.#conflict() !== null || !(await keeper.list()).some(isBoundToBoot)) {
        await keeper.raiseBoot(this.#recorded()?.boot ?? 0);
        this.#is_replaced = true;
      }
    } catch (error) {
      env.log('error', 'cannot get a new boot number; restart skeind on this host', {
        error: (error as Error).message,
      });
      return keeper_retry_ms;
    }
    if (signal.aborted) return null;
    this.#store({ ...this.#record!, needs_boot: false });
    await this.#writes.settled();
    if (this.#is_replaced) this.#deps.restart('this host has a new boot number');
    return null;
  }
}
