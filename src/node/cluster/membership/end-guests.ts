/**
 * Kills every guest on this host, whichever instance it belongs to, before the host leaves its cluster. It
 * does not trust a successful stop, but lists the guests again until none is left.
 */
import type { HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import type { Env } from '../../../runtime/env.ts';
import { sleep } from '../../../runtime/sleep.ts';

const first_pause_ms = 250;
const last_pause_ms = 10_000;

export interface EndGuestsDeps {
  readonly env: Pick<Env, 'after' | 'log'>;
  readonly hypervisors: ReadonlyMap<string, HypervisorDriver>;
}

/**
 * Tries once to kill all guests. Returns the names of the remaining guests, and the errors of drivers that
 * failed.
 */
async function endOnce({ env, hypervisors }: EndGuestsDeps): Promise<readonly string[]> {
  const left: string[] = [];
  for (const driver of hypervisors.values()) {
    try {
      for (const guest of await driver.list()) {
        env.log('warn', 'stopping a guest because this host is leaving the cluster', { guest: guest.name });
        await driver.stop(guest.name, 0);
        await driver.cleanup(guest.name);
      }
      left.push(...(await driver.list()).map((guest) => guest.name));
    } catch (error) {
      left.push(`${driver.name}: ${(error as Error).message}`);
    }
  }
  return left;
}

/**
 * Resolves when no guest is left. After `tries` attempts, which may be Infinity, it rejects with the names of
 * the remaining guests.
 */
export async function endGuests(deps: EndGuestsDeps, tries: number): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    const left = await endOnce(deps);
    if (left.length === 0) return;
    deps.env.log('error', 'cannot stop all guests', { left });
    if (attempt >= tries) throw new Error(`cannot stop these guests: ${left.join('; ')}`);
    await sleep(deps.env, backoffDelay(first_pause_ms, last_pause_ms, attempt));
  }
}
