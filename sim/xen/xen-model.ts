/**
 * A model of one Xen host: the hypervisor, `xl`, dom0's disk backend, and a guest's monitor, which is the
 * dom0 process that recreates the domain when the guest reboots.
 */
import type { XenTools } from '../../src/keeper/xen-domain.ts';
import type { VirtualTime } from '../cluster/virtual-time.ts';

export const guest_uuid = '11111111-2222-4333-8444-555555555555';

interface Domain {
  readonly id: number;
  /** The number of outstanding pause requests. Xen runs the domain only when it is 0. */
  pauses: number;
  destroyed: boolean;
  writes_in_flight: number;
}

const write_interval_ms = 200;

export class XenModel {
  /** Whether the host is running. It is false after a watchdog reset. */
  on = true;
  /** Whether dom0 hangs, so that none of its processes runs. The other domains keep running. */
  dom0_hangs = false;
  xl_hangs_until_ms = 0;
  xl_fails_until_ms = 0;
  storage_stalls_until_ms = 0;
  /** When the guest last ran or got a domain, or one of its writes reached the disk. */
  last_effect_ms = 0;
  /** A freeze or a kill takes effect only after the system call that the monitor is in. */
  monitor: 'running' | 'frozen' | 'killed' = 'running';
  #monitor_calls = 0;
  #rebooting = false;
  readonly #domains: Domain[] = [];
  readonly #time: VirtualTime;
  readonly #random: () => number;

  constructor(time: VirtualTime, random: () => number) {
    this.#time = time;
    this.#random = random;
  }

  readonly tools: XenTools = {
    xl: (args) => this.#xl(args),
    isDrained: async (id) => this.#domains[id - 1]?.writes_in_flight === 0,
    sleep: (ms) => this.#time.sleep(ms),
  };

  monitorIs(state: 'frozen' | 'killed'): boolean {
    return this.monitor === state && this.#monitor_calls === 0;
  }

  boot(): void {
    this.#create().pauses = 0;
    const run = (): void => {
      for (const domain of this.#domains) if (domain.pauses === 0 && !domain.destroyed) this.#write(domain);
      if (this.on) this.#time.after(write_interval_ms, run);
    };
    run();
  }

  /** Simulates a reboot that the guest requests. Its monitor destroys the domain and creates a new one. */
  async reboot(): Promise<void> {
    const old = this.#domains.at(-1);
    if (old === undefined || old.pauses > 0 || this.#rebooting) return;
    this.#rebooting = true;
    await this.#asMonitor(() => Object.assign(old, { destroyed: true }));
    const domain = await this.#asMonitor(() => this.#create());
    await this.#asMonitor(() => Object.assign(domain, { pauses: domain.pauses - 1 }));
    this.#rebooting = false;
  }

  async #asMonitor<T>(call: () => T): Promise<T> {
    while (this.monitor !== 'running' || this.dom0_hangs) await this.#time.sleep(100);
    this.#monitor_calls += 1;
    await this.#time.sleep(this.#random() * 300);
    this.#monitor_calls -= 1;
    return call();
  }

  #create(): Domain {
    const domain = { id: this.#domains.length + 1, pauses: 1, destroyed: false, writes_in_flight: 0 };
    this.#domains.push(domain);
    if (this.on) this.last_effect_ms = this.#time.now_ms;
    return domain;
  }

  #write(domain: Domain): void {
    const { now_ms } = this.#time;
    if (this.on) this.last_effect_ms = now_ms;
    domain.writes_in_flight += 1;
    this.#time.after(Math.max(5, this.storage_stalls_until_ms - now_ms), () => {
      domain.writes_in_flight -= 1;
      if (this.on) this.last_effect_ms = this.#time.now_ms;
    });
  }

  async #xl([command, id]: readonly string[]): Promise<string> {
    const slow = this.#random() < 0.1;
    await this.#time.sleep(this.#random() * (slow ? 3_000 : 40));
    while (this.dom0_hangs || this.#time.now_ms < this.xl_hangs_until_ms) await this.#time.sleep(500);
    if (this.#time.now_ms < this.xl_fails_until_ms) throw new Error('xl cannot reach xenstored');
    if (command === 'list') return this.#list();
    const domain = this.#domains[Number(id) - 1];
    if (domain === undefined || domain.destroyed) throw new Error(`${id} is an invalid domain identifier`);
    if (command === 'destroy') domain.destroyed = true;
    else domain.pauses += command === 'pause' ? 1 : -1;
    return '';
  }

  /** A destroyed domain is listed as long as a request uses its memory. */
  #list(): string {
    const lines = this.#domains
      .filter(({ destroyed, writes_in_flight }) => !destroyed || writes_in_flight > 0)
      .map(({ id, pauses, destroyed }) => {
        const state = `--${pauses > 0 ? 'p' : '-'}--${destroyed ? 'd' : '-'}`;
        return `web ${id} 128 1 ${state} 1.0 ${guest_uuid} - -`;
      });
    return ['Name', 'Domain-0 0 1024 1 r----- 1.0 00000000-0000-0000-0000-000000000000 - -', ...lines].join(
      '\n',
    );
  }
}
