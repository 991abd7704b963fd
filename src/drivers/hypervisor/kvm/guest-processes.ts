/**
 * The QEMU processes of this host. They are started by the keeper, the host's supervisor process, and its
 * process list decides which guests exist. A guest's record only says what its process was started with.
 * Operations on one guest are queued (they take "turns"), because its monitor serves one client at a time.
 */

import { hasReason } from '../../../errors/error-info.ts';
import { createTurns, type Turns } from '../../../runtime/turns.ts';
import { isBlocked } from '../../process/is-blocked.ts';
import type { KeptProcess, ProcessKeeper, ProcessSpec } from '../../process/types.ts';
import { notRunning } from '../errors.ts';
import { type GuestFiles, type GuestRecord, guestFiles, readGuestRecord } from './guest-directory.ts';
import { command_timeout_ms, type Talk, withMonitor } from './guest-monitor.ts';
import { type HangWatch, mayStayBehind } from './hung-storage/hang-watch.ts';
import type { QmpClient } from './qmp.ts';
import { StatsMonitors } from './resources/block-stats.ts';

const name_prefix = 'guest/';
const kill_timeout_ms = 10_000;
/**
 * How many times to wait `kill_timeout_ms` for a killed process. It ends only when its memory is freed, which
 * can take minutes for hundreds of GiB.
 */
const max_kill_waits = 27;

export const guestName = (process: Pick<KeptProcess, 'name'>): string =>
  process.name.slice(name_prefix.length);

export function guestIdentity({ tag }: KeptProcess): { readonly uuid: string; readonly epoch: number } {
  const at = tag.lastIndexOf(':');
  return { uuid: tag.slice(0, at), epoch: Number(tag.slice(at + 1)) };
}

export class GuestProcesses {
  readonly turns: Turns = createTurns();
  readonly stats: StatsMonitors = new StatsMonitors();
  readonly hangs: HangWatch | undefined;
  readonly #run_dir: string;
  readonly #keeper: ProcessKeeper;

  constructor(run_dir: string, keeper: ProcessKeeper, hangs?: HangWatch) {
    this.hangs = hangs;
    this.#run_dir = run_dir;
    this.#keeper = keeper;
  }

  files(name: string): GuestFiles {
    return guestFiles(this.#run_dir, name);
  }

  /** Returns the guest's record, which may still exist after its process has ended. */
  record(name: string): Promise<GuestRecord | null> {
    return readGuestRecord(this.files(name));
  }

  /** @throws DriverError `not-found` unless the guest is running */
  async runningRecord(name: string): Promise<GuestRecord> {
    const record = await this.record(name);
    if (!(await this.exists(name)) || record === null) throw notRunning(name);
    return record;
  }

  async all(): Promise<readonly KeptProcess[]> {
    return (await this.#keeper.list()).filter(({ name, domain }) => name.startsWith(name_prefix) && !domain);
  }

  async find(name: string): Promise<KeptProcess | undefined> {
    return (await this.all()).find((process) => process.name === `${name_prefix}${name}`);
  }

  async exists(name: string): Promise<boolean> {
    return (await this.find(name)) !== undefined;
  }

  async spawn(name: string, spec: Omit<ProcessSpec, 'name'>): Promise<void> {
    await this.#keeper.spawn({ name: `${name_prefix}${name}`, ...spec });
  }

  /**
   * Kills the guest's process, and resolves when the keeper has confirmed that it is gone. It does not wait
   * for the queued operations on the guest.
   */
  async kill(name: string): Promise<void> {
    const guest = this.hangs && (await this.record(name))?.guest;
    const kept = guest && mayStayBehind(guest) && (await this.find(name));
    if (kept && (await this.hangs?.kill(kept, guest))) return;
    let pid: number | undefined;
    for (let waits = 1; ; waits += 1) {
      try {
        return await this.#keeper.kill(`${name_prefix}${name}`, kill_timeout_ms);
      } catch (error) {
        if (waits >= max_kill_waits || !hasReason(error, 'killed-but-blocked')) throw error;
        pid ??= (await this.find(name))?.pid;
        if (pid === undefined) return;
        if (await isBlocked(pid)) throw error;
        // It may have ended meanwhile, and a new guest of that name must not be killed.
        if ((await this.find(name))?.pid !== pid) return;
      }
    }
  }

  /**
   * Runs `act` on the monitor of a guest, after all earlier operations on that guest have finished.
   * @throws DriverError `not-found`
   */
  monitor<T>(
    name: string,
    act: (client: QmpClient, files: GuestFiles) => Promise<T>,
    timeout_ms: number = command_timeout_ms,
  ): Promise<T> {
    return this.turns.take(name, async () => {
      const files = this.files(name);
      if (!(await this.exists(name))) throw notRunning(name);
      return withMonitor(files, timeout_ms, (client) => act(client, files));
    });
  }

  talkTo(name: string): Talk {
    return (act) => this.monitor(name, act);
  }
}
