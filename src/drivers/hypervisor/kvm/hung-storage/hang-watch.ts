/**
 * Detects that the local storage of a guest with mirrored disks hangs, and kills such a guest even though its
 * process cannot exit (docs/internals/fencing.md, "A killed process that cannot exit"). A killed process that
 * is stuck is "isolated": its NICs are disconnected, and the keeper (the host's supervisor process) freezes
 * it where that is possible. All state is derived from observing the processes, so a restarted agent reaches
 * the same conclusions.
 */

import { readFile } from 'node:fs/promises';
import { because } from '../../../../errors/error-info.ts';
import { backoffDelay } from '../../../../runtime/backoff.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import { isStuck, readThread, readThreads } from '../../../process/threads.ts';
import type { KeptProcess, ProcessKeeper } from '../../../process/types.ts';
import { DriverError } from '../../../types.ts';
import { isolate, storageHang } from '../../storage-hangs.ts';
import type { GuestInfo, GuestSpec } from '../../types.ts';
import { pause } from '../guest-monitor.ts';
import { pendingRequests } from './pending-requests.ts';
import { RequestAges } from './request-ages.ts';

const sample_ms = 5_000;
/**
 * How long a killed process must be blocked in the kernel before it counts as stuck. Every process is blocked
 * briefly while it exits.
 */
const stuck_after_ms = 1_000;
const exit_timeout_ms = 10_000;
const retry_ms = 5_000;

export interface HangWatchDeps {
  readonly keeper: ProcessKeeper;
  disconnect(guest: GuestSpec): Promise<void>;
  onWarning(text: string): void;
}

export type HangInfo = Partial<Pick<GuestInfo, 'state' | 'storage_hang' | 'is_blocked' | 'is_isolated'>>;

interface Watched {
  readonly ages: RequestAges;
  stuck_since_ms?: number | undefined;
  is_killed?: boolean;
  is_isolated?: boolean;
  isolate_at_ms: number;
}

const replicaPaths = (guest: GuestSpec | undefined): readonly string[] =>
  (guest?.disks ?? []).filter(({ mirror }) => mirror).map(({ path }) => path);

export class HangWatch {
  readonly #deps: HangWatchDeps;
  readonly #watched = new Map<number, Watched>();

  constructor(deps: HangWatchDeps) {
    this.#deps = deps;
  }

  forgetAllBut(processes: readonly KeptProcess[]): void {
    const pids = new Set(processes.map(({ pid }) => pid));
    for (const pid of this.#watched.keys()) if (!pids.has(pid)) this.#watched.delete(pid);
  }

  /**
   * Samples a guest's process and returns its signs of a hang. Call it regularly. A process that was killed
   * but is stuck is isolated in the background, no matter who killed it.
   */
  observe(kept: KeptProcess, guest: GuestSpec | undefined): HangInfo {
    const paths = replicaPaths(guest);
    if (guest === undefined || paths.length === 0) return {};
    const { pid } = kept;
    const now_ms = steadyMs();
    const watched: Watched = this.#watched.get(pid) ?? { ages: new RequestAges(), isolate_at_ms: 0 };
    this.#watched.set(pid, watched);
    const main = readThread(pid, pid);
    const is_stuck = main?.is_dying === true && isStuck(readThreads(pid));
    watched.stuck_since_ms = is_stuck ? (watched.stuck_since_ms ?? now_ms) : undefined;
    watched.is_killed ||= now_ms - (watched.stuck_since_ms ?? now_ms) >= stuck_after_ms;
    if (watched.is_killed) {
      if (is_stuck && now_ms >= watched.isolate_at_ms && !(watched.is_isolated && kept.frozen))
        void this.#isolate(kept, guest, watched);
      return { state: 'killed', is_blocked: true, ...(watched.is_isolated && { is_isolated: true }) };
    }
    const is_frozen = kept.frozen || kept.held === true;
    // `sample_ms` only delays the first detection of a hang. While a request is pending, every call takes a
    // sample, so the end of a hang is noticed at once.
    if (watched.ages.oldest_ms > 0 || now_ms - watched.ages.sampled_ms >= sample_ms) {
      const is_async = (guest.hvparams['disk_aio'] ?? 'threads') !== 'threads';
      watched.ages.sample(now_ms, is_frozen ? [] : pendingRequests(pid, paths, is_async));
    }
    const storage_hang = storageHang(watched.ages.oldest_ms);
    const is_blocked = storage_hang !== undefined || main?.is_dying || (main?.state === 'D' && !is_frozen);
    return { ...(storage_hang && { storage_hang }), ...(is_blocked && { is_blocked }) };
  }

  async #isolate(kept: KeptProcess, guest: GuestSpec, watched: Watched): Promise<void> {
    const { keeper, disconnect, onWarning } = this.#deps;
    watched.isolate_at_ms = Number.POSITIVE_INFINITY;
    try {
      await isolate({
        disconnect: async () => (watched.is_isolated ? undefined : await disconnect(guest)),
        hold: async () => ((await this.#canHold(kept)) ? await keeper.hold?.(kept.name, true) : undefined),
      });
      watched.is_isolated = true;
    } catch (error) {
      onWarning(`cannot isolate the killed process of ${guest.name}: ${(error as Error).message}`);
    }
    watched.isolate_at_ms = steadyMs() + retry_ms;
  }

  /**
   * Returns whether the keeper can freeze the process. That needs cgroup v2, because only it lets a frozen
   * process exit.
   */
  async #canHold({ pid }: KeptProcess): Promise<boolean> {
    const groups = await readFile(`/proc/${pid}/cgroup`, 'latin1').catch(() => '');
    return this.#deps.keeper.hold !== undefined && /^0::.*\/skein-[0-9a-f]+\/[^/\n]+$/m.test(groups);
  }

  /**
   * Kills a mirrored guest directly, and resolves with whether its process is gone. If not, the caller asks
   * the keeper to kill it. The keeper is not asked first, because once it has killed a process itself, it
   * insists that the process exits and does not accept isolation instead.
   * @throws DriverError if the process is stuck
   */
  async kill(kept: KeptProcess, guest: GuestSpec | undefined): Promise<boolean> {
    if (guest === undefined || replicaPaths(guest).length === 0 || !(await this.#canHold(kept))) return false;
    const before = this.observe(kept, guest);
    const is_expected = before.storage_hang !== undefined || before.state === 'killed';
    try {
      process.kill(kept.pid, 'SIGKILL');
    } catch {
      return false;
    }
    const deadline_ms = steadyMs() + exit_timeout_ms;
    for (let step = 0; ; step += 1) {
      await pause(backoffDelay(2, 100, step));
      const now = (await this.#deps.keeper.list()).find(({ pid }) => pid === kept.pid);
      if (now === undefined) return true;
      const { state, is_isolated } = this.observe(now, guest);
      if (steadyMs() < deadline_ms && !(is_expected && is_isolated)) continue;
      if (state !== 'killed') return false;
      throw new DriverError(
        'timeout',
        `${guest.name} still exists after SIGKILL, because the storage of this node does not answer`,
        `to start it on its secondary node: skein instance failover ${guest.name}`,
        because('killed-but-blocked'),
      );
    }
  }
}
