/**
 * Pauses and destroys Xen domains for the keeper, the supervisor process that fences the host's guests
 * (docs/internals/fencing.md, "Xen domains"). A domain is not a process, so it does not die with the keeper
 * or with its monitor, the process that creates it. Only Xen's own list is proof that it is gone. While `xl`
 * hangs or fails nothing is proven, and the watchdog resets the host if its lease to run HA-managed guests
 * expires.
 */
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { isDrained } from '../drivers/hypervisor/xen/disk-backends.ts';
import { domainsOf, type Xl, xl } from '../drivers/hypervisor/xen/xl.ts';
import { sleep } from '../runtime/sleep.ts';
import { timers } from './timers.ts';
import type { WatchdogFacts } from './watchdog-device.ts';

export interface XenTools {
  readonly xl: Xl;
  readonly isDrained: (id: number) => Promise<boolean>;
  readonly sleep: (ms: number) => Promise<void>;
}

type Log = (message: string, fields?: Record<string, unknown>) => void;

const real_tools: XenTools = { xl, isDrained, sleep: (ms) => sleep(timers, ms) };
const look_ms = 10;
const longest_look_ms = 1_000;
const sweep_timeout_ms = 120_000;
const max_pending_removals = 1_024;

/** Returns why an HA-managed domain must not run on a host with this watchdog, or '' if it may. */
export function domainRefusal(watchdog: Pick<WatchdogFacts, 'identity'> | null): string {
  // softdog stops with dom0, while the other domains keep running.
  if (watchdog !== null && !/^software watchdog/i.test(watchdog.identity)) return '';
  return 'an HA-managed Xen instance needs a watchdog other than softdog, because it keeps running if the keeper dies; load one, such as xen_wdt, and restart skeind';
}

/** All domains with one UUID: a guest that reboots gets a new domain with a new id. */
export class XenDomain {
  readonly #uuid: string;
  readonly #log: Log;
  readonly #tools: XenTools;
  /** What the last {@link pause} has proved. `unpause` and `destroy` clear it. */
  #proof = { paused: false, drained: false };
  /**
   * The domains that the keeper has paused. Xen counts pauses, so the keeper pauses and unpauses each exactly
   * once, and leaves other programs' pauses in place.
   */
  readonly #paused_ids = new Set<number>();
  /** Runs pauses and unpauses in order, because a pause must not overtake an earlier `xl unpause`. */
  #queue: Promise<void> = Promise.resolve();
  #halted = false;

  constructor(uuid: string, log: Log, tools: XenTools = real_tools) {
    this.#uuid = uuid;
    this.#log = log;
    this.#tools = tools;
  }

  /** The domain's CPUs are proven to be stopped. */
  get paused(): boolean {
    return this.#proof.paused;
  }

  /** The domain is paused, and none of its disk requests can still complete. */
  get drained(): boolean {
    return this.#proof.drained;
  }

  /** {@link destroy} has seen the monitor gone and the domain dying or gone, so its CPUs never run again. */
  get halted(): boolean {
    return this.#halted;
  }

  /**
   * Pauses the domain. Resolves when its disk requests are drained, or a later call has superseded this one.
   * If it rejects, the domain must be destroyed.
   * @param isMonitorFrozen is awaited first, because a running monitor could replace the domain with a
   * running one
   */
  pause(isMonitorFrozen: () => boolean): Promise<void> {
    const proof = { paused: false, drained: false };
    this.#proof = proof;
    const wanted = (): boolean => this.#proof === proof;
    return this.#inTurn(async () => {
      while (wanted() && !isMonitorFrozen()) await this.#tools.sleep(look_ms);
      if (!wanted()) return;
      const domains = await domainsOf(this.#uuid, this.#tools.xl);
      if (domains.some(({ dying }) => dying)) throw new Error('its domain is being destroyed');
      for (const { id } of domains.filter((domain) => !this.#paused_ids.has(domain.id))) {
        // The hypercall returns when the CPUs have stopped.
        await this.#tools.xl(['pause', String(id)]);
        this.#paused_ids.add(id);
      }
      proof.paused = true;
      for (const { id } of domains)
        for (let wait_ms = look_ms; wanted() && !(await this.#tools.isDrained(id)); wait_ms = longer(wait_ms))
          await this.#tools.sleep(wait_ms);
      proof.drained = true;
    });
  }

  /**
   * Resumes the domain. `paused` and `drained` become false at once. If it rejects, the domain must be
   * destroyed.
   */
  unpause(): Promise<void> {
    this.#proof = { paused: false, drained: false };
    return this.#inTurn(async () => {
      for (const id of this.#paused_ids) await this.#tools.xl(['unpause', String(id)]);
      this.#paused_ids.clear();
    });
  }

  /**
   * Resolves when Xen no longer knows the domain, which is only after dom0 has completed its disk requests.
   * It keeps trying.
   * @param isMonitorGone until then, one of the monitor's programs could still create a domain
   */
  async destroy(isMonitorGone: () => boolean): Promise<void> {
    this.#proof = { paused: false, drained: false };
    let last_error = '';
    for (let wait_ms = look_ms; ; wait_ms = longer(wait_ms)) {
      try {
        const is_final = isMonitorGone();
        const domains = await domainsOf(this.#uuid, this.#tools.xl);
        const alive = domains.filter(({ dying }) => !dying);
        this.#halted = is_final && alive.length === 0;
        if (is_final && domains.length === 0) return;
        for (const { id } of alive) await this.#tools.xl(['destroy', String(id)]);
      } catch (error) {
        const { message } = error as Error;
        if (message !== last_error)
          this.#log('cannot destroy a Xen domain', { uuid: this.#uuid, error: message });
        last_error = message;
      }
      await this.#tools.sleep(wait_ms);
    }
  }

  #inTurn(act: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(act);
    this.#queue = done.catch(() => undefined);
    return done;
  }
}

const longer = (wait_ms: number): number => Math.min(2 * wait_ms, longest_look_ms);

/**
 * The domains that this host's keepers may have left in this boot, as empty files. They need no sync: no
 * domain outlives the boot. Only `sweep`, which runs before there are guests, waits for the disk.
 */
export class DomainRecords {
  readonly #dir: string;
  #prefix: string;
  readonly #removing = new Set<string>();
  /** Removals run one at a time, so that a disk that hangs occupies only one of Node's threads. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(data_dir: string, boot: number) {
    this.#dir = join(data_dir, 'domains');
    this.#prefix = `${boot}.`;
  }

  /**
   * Call it when the host's boot counter is raised without a reboot, which happens only while there are no
   * domains.
   */
  setBoot(boot: number): void {
    this.#prefix = `${boot}.`;
  }

  /**
   * Returns the file that must exist before a domain with this UUID is created. It is never one that is still
   * being removed, because the removal could then delete the new record.
   */
  fileFor(uuid: string): string {
    const plain = join(this.#dir, `${this.#prefix}${uuid}`);
    let file = plain;
    for (let count = 1; this.#removing.has(file); count++) file = `${plain}.${count}`;
    return file;
  }

  /** A record that remains is harmless, because the next keeper finds that its domain no longer exists. */
  remove(file: string): void {
    if (this.#removing.size >= max_pending_removals) return;
    this.#removing.add(file);
    const forget = (): boolean => this.#removing.delete(file);
    this.#queue = this.#queue.then(() => unlink(file)).then(forget, forget);
  }

  /**
   * Destroys what an earlier keeper left.
   * @throws Error if it cannot: this keeper would not know that they are running
   */
  async sweep(log: Log, tools: XenTools = real_tools): Promise<void> {
    if (!existsSync(this.#dir)) return;
    const own = readdirSync(this.#dir).filter((name) => name.startsWith(this.#prefix));
    const uuids = new Set(own.map((name) => name.slice(this.#prefix.length).replace(/\.\d+$/, '')));
    const destroyed = [...uuids].map((uuid) => new XenDomain(uuid, log, tools).destroy(() => true));
    const late = Promise.withResolvers<never>();
    const message = 'cannot destroy the Xen domains of an earlier keeper; see xl list';
    const timer = setTimeout(() => late.reject(new Error(message)), sweep_timeout_ms);
    await Promise.race([Promise.all(destroyed), late.promise]).finally(() => clearTimeout(timer));
    rmSync(this.#dir, { recursive: true });
  }
}
