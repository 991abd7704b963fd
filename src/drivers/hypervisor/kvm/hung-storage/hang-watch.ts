/**
 * Detects that the storage of a guest hangs, and kills such a guest even though its process cannot exit
 * (docs/internals/fencing.md, "A killed process that cannot exit"). A killed process that is stuck is
 * "isolated": its NICs are disconnected, and the keeper (the host's supervisor process) freezes it where
 * that is possible. All state is derived from observing the processes, so a restarted agent reaches
 * the same conclusions.
 */

import { readFile } from 'node:fs/promises';
import { because } from '../../../../errors/error-info.ts';
import { backoffDelay } from '../../../../runtime/backoff.ts';
import { readProc } from '../../../host/host-counters.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import { isStuck, readThread, readThreads, type Thread } from '../../../process/threads.ts';
import type { KeptProcess, ProcessKeeper } from '../../../process/types.ts';
import { isOwnMapping } from '../../../storage/rbd/kernel-mapping.ts';
import { isDiskUri } from '../../../storage/uri/disk-uri.ts';
import { DriverError } from '../../../types.ts';
import { hung_ms, isolate, storageHang } from '../../storage-hangs.ts';
import type { GuestInfo, GuestSpec } from '../../types.ts';
import { pause } from '../guest-monitor.ts';
import { aioOf } from '../hardware/guest-devices.ts';
import type { StatsMonitor } from '../resources/block-stats.ts';
import { vcpuThreads } from '../resources/vcpu-threads.ts';
import { pendingRequests } from './pending-requests.ts';
import { QueueWatch } from './queue-watch.ts';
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
  statsOf(kept: KeptProcess): StatsMonitor | undefined;
  disconnect(guest: GuestSpec): Promise<void>;
  onWarning(text: string): void;
}

export type HangInfo = Partial<Pick<GuestInfo, 'state' | 'storage_hang' | 'is_blocked' | 'is_isolated'>>;

interface Watched {
  readonly ages: RequestAges;
  queues?: QueueWatch | undefined;
  standstill?: RequestAges;
  stuck_since_ms?: number | undefined;
  is_killed?: boolean;
  is_isolated?: boolean;
  isolate_at_ms: number;
}

/**
 * Whether a killed process that cannot exit may be left behind, because the guest's next host shuts its
 * writes out. On any other shared storage, they could still overwrite newer data. Nothing shuts out
 * a passed device, which works until the process has exited.
 */
export const mayStayBehind = ({ disks, devices }: GuestSpec): boolean =>
  devices === undefined &&
  (disks.some(({ mirror }) => mirror) || (disks.length > 0 && disks.every(({ path }) => isOwnMapping(path))));

/** Whether the kernel may not show the guest's requests. A network file system has no block device. */
const hidesRequests = ({ disks, hvparams }: GuestSpec): boolean =>
  disks.some((disk) => isDiskUri(disk.path) || (disk.shared && aioOf(hvparams, disk) !== 'threads'));

function requestsInKernel(pid: number, { disks, hvparams }: GuestSpec): readonly string[] {
  const paths = disks.map(({ path }) => path).filter((path) => !isDiskUri(path));
  const is_async = disks.some((disk) => aioOf(hvparams, disk) !== 'threads');
  return paths.length === 0 ? [] : pendingRequests(pid, paths, is_async);
}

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
    if (guest === undefined) return {};
    const { pid } = kept;
    const now_ms = steadyMs();
    const watched: Watched = this.#watched.get(pid) ?? { ages: new RequestAges(), isolate_at_ms: 0 };
    this.#watched.set(pid, watched);
    const main = readThread(pid, pid);
    const is_stuck = main?.is_dying === true && mayStayBehind(guest) && isStuck(readThreads(pid));
    watched.stuck_since_ms = is_stuck ? (watched.stuck_since_ms ?? now_ms) : undefined;
    watched.is_killed ||= now_ms - (watched.stuck_since_ms ?? now_ms) >= stuck_after_ms;
    if (watched.is_killed) {
      if (is_stuck && now_ms >= watched.isolate_at_ms && !(watched.is_isolated && kept.frozen))
        void this.#isolate(kept, guest, watched);
      return { state: 'killed', is_blocked: true, ...(watched.is_isolated && { is_isolated: true }) };
    }
    // Nothing is sampled while the guest cannot run. A request that outlasts this keeps its age.
    const is_halted = kept.frozen || kept.held === true;
    const storage_hang = is_halted ? undefined : storageHang(this.#waitedMs(kept, guest, watched, main));
    const waits = storage_hang !== undefined || main?.is_dying || (main?.state === 'D' && !is_halted);
    const is_blocked = waits && guest.disks.some(({ mirror }) => mirror);
    return { ...(storage_hang && { storage_hang }), ...(is_blocked && { is_blocked }) };
  }

  #waitedMs(kept: KeptProcess, guest: GuestSpec, watched: Watched, main: Thread | null): number {
    const { ages } = watched;
    // `sample_ms` only delays the first detection of a hang. While a request is pending, every call takes a
    // sample, so the end of a hang is noticed at once.
    if (ages.oldest_ms > 0 || steadyMs() - ages.sampled_ms >= sample_ms)
      ages.sample(steadyMs(), requestsInKernel(kept.pid, guest));
    const is_stopped = main?.state.toUpperCase() === 'T';
    const queues = hidesRequests(guest) && !is_stopped ? this.#queuesOf(kept, watched) : undefined;
    return Math.max(ages.oldest_ms, queues?.waitedMs() ?? 0);
  }

  #queuesOf(kept: KeptProcess, watched: Watched): QueueWatch | undefined {
    const monitor = this.#deps.statsOf(kept);
    watched.queues ??= monitor && new QueueWatch(monitor);
    return watched.queues;
  }

  /**
   * Call it regularly while the guest's monitor is silent. That alone proves nothing, because somebody else
   * may be using the monitor, and a guest can work without it. The guest is deadlocked if for two minutes its
   * second monitor was silent too, none of its CPUs ran, and QEMU neither did nor awaited any I/O.
   */
  isDeadlocked(kept: KeptProcess, guest: GuestSpec): boolean {
    const { pid } = kept;
    const watched = this.#watched.get(pid);
    const queues = watched && this.#queuesOf(kept, watched);
    if (!watched || !queues || hidesRequests(guest)) return false;
    queues.waitedMs();
    const cpus = vcpuThreads(pid).map((id) => readProc(`${pid}/task/${id}/schedstat`));
    const is_known = cpus.length > 0 && cpus.every((text) => /^[1-9]/.test(text));
    const may_wait =
      watched.ages.oldest_ms > 0 || readThreads(pid).some(({ state }) => !'RS'.includes(state));
    const progress = [queues.answers, readProc(`${pid}/task/${pid}/io`), ...cpus].join();
    watched.standstill ??= new RequestAges();
    watched.standstill.sample(steadyMs(), is_known && !may_wait && !kept.held ? [progress] : []);
    return watched.standstill.oldest_ms >= hung_ms;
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
   * Kills a guest directly, and resolves with whether its process is gone. If not, the caller asks
   * the keeper to kill it. The keeper is not asked first, because once it has killed a process itself, it
   * insists that the process exits and does not accept isolation instead.
   * @throws DriverError if the process is stuck
   */
  async kill(kept: KeptProcess, guest: GuestSpec | undefined): Promise<boolean> {
    if (guest === undefined || !mayStayBehind(guest) || !(await this.#canHold(kept))) return false;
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
        `to start it on another node: skein instance failover ${guest.name}`,
        because('killed-but-blocked'),
      );
    }
  }
}
