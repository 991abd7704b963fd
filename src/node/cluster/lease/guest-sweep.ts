/**
 * Lists this host's guests and acts on them for guard.ts, which pauses or kills guests when the node's lease
 * expires. A failure with one guest does not affect the others.
 */

import type { GuestInfo, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { Env } from '../../../runtime/env.ts';
import { within } from '../../../runtime/within.ts';
import type { Drivers } from '../../base/host/drivers.ts';

export const list_timeout_ms = 5_000;

export interface Found {
  readonly driver: HypervisorDriver;
  readonly guest: GuestInfo;
}

export interface GuestSweep {
  /**
   * Something has failed since the guard last cleared this flag. The list may then be incomplete, and the
   * guard must try again.
   */
  failed: boolean;
  list(): Promise<readonly Found[]>;
  forEach(found: readonly Found[], act: (one: Found) => Promise<void>): Promise<void>;
}

export function createGuestSweep(env: Env, drivers: Pick<Drivers, 'hypervisors'>): GuestSweep {
  const sweep: GuestSweep = { failed: false, list, forEach };

  /**
   * Lists the guests of all hypervisors. If one driver fails, its guests are unknown, but those of the others
   * are still returned.
   */
  async function list(): Promise<readonly Found[]> {
    const lists = await Promise.all(
      [...drivers.hypervisors.values()].map(async (driver): Promise<readonly Found[]> => {
        try {
          const found = await within(
            env.after,
            driver.list(),
            list_timeout_ms,
            `listing ${driver.name} guests`,
          );
          // A killed guest needs no fencing, and waiting for its exit would delay the fencing of the others.
          return found.filter(({ state }) => state !== 'killed').map((guest) => ({ driver, guest }));
        } catch (error) {
          sweep.failed = true;
          env.log('error', 'the lease guard cannot list guests', {
            hypervisor: driver.name,
            error: (error as Error).message,
          });
          return [];
        }
      }),
    );
    return lists.flat();
  }

  /**
   * Runs `act` for all guests concurrently. An error is logged and sets `failed`, so that the guard tries
   * again.
   */
  async function forEach(found: readonly Found[], act: (one: Found) => Promise<void>): Promise<void> {
    await Promise.all(
      found.map(async (one) => {
        try {
          await act(one);
        } catch (error) {
          sweep.failed = true;
          env.log('error', 'the lease guard cannot act on a guest', {
            guest: one.guest.name,
            error: (error as Error).message,
          });
        }
      }),
    );
  }

  return sweep;
}
