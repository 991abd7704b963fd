/**
 * Xen's information about this host and its domains. `xl` is too slow to run for every heartbeat that the
 * node sends to the leader, so its answers are cached and refreshed in the background.
 */
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Capabilities } from '../../types.ts';
import { linuxResources } from '../linux-resources.ts';
import type { HostResources } from '../types.ts';
import { type Domain, parseDomains, parseInfo, xl } from './xl.ts';

const max_age_ms = 5_000;
const first_wait_ms = 500;
const capabilities_file = '/proc/xen/capabilities';

export const isDom0 = (): boolean =>
  existsSync(capabilities_file) && readFileSync(capabilities_file, 'latin1').includes('control_d');

export async function xenCapabilities(needs_hvm: boolean): Promise<Capabilities> {
  const unavailable = (reason: string): Capabilities => ({ available: false, reason, details: {} });
  if (!isDom0()) return unavailable('this host was not booted with Xen; install xen-system-amd64 and reboot');
  try {
    const info = await xl(['info']);
    if (needs_hvm && !/^virt_caps *:.* hvm\b/m.test(info))
      return unavailable('Xen found no hardware virtualization; enable it in the firmware');
    return { available: true, reason: '', details: { version: parseInfo(info).version } };
  } catch (error) {
    return unavailable((error as Error).message);
  }
}

export class XenHost {
  readonly #onWarning: (text: string) => void;
  #resources: HostResources | undefined;
  #domains: readonly Domain[] = [];
  #asked_ms = Number.NEGATIVE_INFINITY;
  #asking = 0;
  #first_answer: Promise<unknown> | undefined;

  constructor(onWarning: (text: string) => void) {
    this.#onWarning = onWarning;
  }

  /** Refreshes the cache. Call it after a domain has changed. It never rejects. */
  async refresh(): Promise<void> {
    const asked_ms = performance.now();
    this.#asked_ms = asked_ms;
    this.#asking += 1;
    try {
      const [info, list] = await Promise.all([xl(['info']), xl(['list', '-v'])]);
      if (this.#asked_ms !== asked_ms && this.#resources !== undefined) return;
      const { version: _, ...resources } = parseInfo(info);
      this.#resources = resources;
      this.#domains = parseDomains(list);
    } catch (error) {
      this.#onWarning(`cannot query Xen: ${(error as Error).message}`);
    } finally {
      this.#asking -= 1;
    }
  }

  #keepFresh(): void {
    if (this.#asking === 0 && performance.now() - this.#asked_ms > max_age_ms && isDom0())
      void this.refresh();
  }

  /** Returns the host's resources. The free memory is 0 until Xen has answered, and on a host without Xen. */
  async resources(): Promise<HostResources> {
    // Wait briefly for the first answer. An agent that has just started should not report a host without free
    // memory, but its heartbeat must not wait for an xl that hangs.
    this.#first_answer ??= isDom0()
      ? Promise.race([this.refresh(), sleep(first_wait_ms)])
      : Promise.resolve();
    await this.#first_answer;
    this.#keepFresh();
    return this.#resources ?? { ...(await linuxResources()), free_memory_mib: 0 };
  }

  memoryOf(id: number | undefined): number | undefined {
    this.#keepFresh();
    return this.#domains.find((domain) => domain.id === id)?.memory_mib;
  }
}
