/** Manages the QEMU guest agents of this host's guests, and implements the driver's feature `freeze`. */

import type { KeptProcess } from '../../../process/types.ts';
import { DriverError } from '../../../types.ts';
import { notRunning } from '../../errors.ts';
import type { BootReport, FileSystemFreeze, GuestDetails } from '../../types.ts';
import { BootWatch } from '../boot-report.ts';
import type { GuestRecord } from '../guest-directory.ts';
import { type GuestProcesses, guestName } from '../guest-processes.ts';
import { flag, str } from '../hardware/guest-devices.ts';
import { runningHardware } from '../profile/running-hardware.ts';
import { withoutFreeze } from './freezer.ts';
import { GuestAgent } from './guest-agent.ts';

const max_freeze_ms = 600_000;

export class GuestAgents implements FileSystemFreeze {
  readonly #guests: GuestProcesses;
  readonly #onWarning: (text: string) => void;
  readonly #agents = new Map<string, GuestAgent>();
  /** By the process ID of the guest. */
  readonly #boots = new Map<number, BootWatch>();

  constructor(guests: GuestProcesses, onWarning: (text: string) => void) {
    this.#guests = guests;
    this.#onWarning = onWarning;
  }

  #agentOf(process: KeptProcess, record: GuestRecord | null): GuestAgent | null {
    if (record === null || !flag(record.guest.hvparams, 'use_guest_agent', false)) return null;
    const name = guestName(process);
    const known = this.#agents.get(name);
    if (known?.pid === process.pid) return known;
    known?.freezer.interrupt('the guest has stopped');
    const warn = (text: string): void => this.#onWarning(`${name}: ${text}`);
    const agent = new GuestAgent(this.#guests.files(name), process.pid, warn);
    this.#agents.set(name, agent);
    return agent;
  }

  /** Returns the guest's agent, or null if the guest is not running or has no guest agent channel. */
  async find(name: string): Promise<GuestAgent | null> {
    const process = await this.#guests.find(name);
    return process === undefined ? null : this.#agentOf(process, await this.#guests.record(name));
  }

  /**
   * Polls the guest's agent for IP addresses, or retries a pending thaw, if that is due. Call it whenever a
   * guest is seen running. It returns at once, and does the work in the background.
   */
  follow(process: KeptProcess, record: GuestRecord | null): void {
    const macs = record?.guest.nics.map(({ mac }) => mac) ?? [];
    void this.#agentOf(process, record)?.refresh(macs, performance.now());
  }

  /**
   * Forgets the agents of the guests that are not in `processes`. Each guest is first checked again, because
   * it may have started after the list was made.
   */
  async forgetAllBut(processes: readonly KeptProcess[]): Promise<void> {
    const pids = new Set(processes.map(({ pid }) => pid));
    for (const pid of this.#boots.keys()) if (!pids.has(pid)) this.#boots.delete(pid);
    for (const [name, agent] of this.#agents) {
      if (processes.some(({ pid }) => pid === agent.pid)) continue;
      if ((await this.#guests.find(name))?.pid === agent.pid) continue;
      agent.freezer.interrupt('the guest has stopped');
      if (this.#agents.get(name) === agent) this.#agents.delete(name);
    }
  }

  async #bootOf(process: KeptProcess, { guest }: GuestRecord): Promise<BootReport | null> {
    if (!guest.media?.seed) return null;
    const watch = this.#boots.get(process.pid) ?? new BootWatch();
    this.#boots.set(process.pid, watch);
    const macs = guest.nics.map(({ mac }) => mac);
    return watch.read(this.#guests.files(guestName(process)), macs, performance.now());
  }

  async details(): Promise<readonly GuestDetails[]> {
    const found = (await this.#guests.all()).map(async (process) => {
      const record = await this.#guests.record(guestName(process));
      if (record === null) return [];
      const { uuid, hvparams } = record.guest;
      const cpu_type = str(hvparams, 'cpu_type', record.accel === 'kvm' ? 'host' : 'qemu64');
      const addresses = this.#agentOf(process, record)?.addresses ?? null;
      const boot = await this.#bootOf(process, record);
      return [{ uuid, cpu_type, addresses, hardware: runningHardware(record), ...(boot && { boot }) }];
    });
    return (await Promise.all(found)).flat();
  }

  /**
   * Thaws a guest before it migrates. That is necessary because the marker file of a freeze stays on this
   * host.
   */
  async thawForMigration(name: string): Promise<void> {
    const freezer = (await this.find(name))?.freezer;
    freezer?.interrupt('the guest is being migrated');
    await freezer?.thawIfOwed().catch((error: Error) => {
      throw new DriverError(
        'failed',
        `the file systems of ${name} may be frozen: ${error.message}`,
        'start qemu-guest-agent in the guest, or use a failover',
      );
    });
  }

  readonly whileFrozen: FileSystemFreeze['whileFrozen'] = async (name, limit_ms, act) => {
    if (!(limit_ms > 0 && limit_ms <= max_freeze_ms))
      throw new DriverError('invalid', `freeze limit of ${limit_ms} ms: expected 1 to ${max_freeze_ms}`);
    const agent = await this.find(name);
    if (agent !== null) return await agent.freezer.whileFrozen(limit_ms, act);
    if (!(await this.#guests.exists(name))) throw notRunning(name);
    return await withoutFreeze(act, 'the guest was started without use_guest_agent');
  };
}
