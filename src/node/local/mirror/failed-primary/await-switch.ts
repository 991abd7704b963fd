/**
 * Waits until a guest whose primary storage has failed has switched to its secondary replicas. Automatic
 * repair starts a migration as soon as the switch is in the Raft log, but the guest can be migrated only
 * after it has resumed.
 */

import { switchedTo } from '../../../../config/disks/switched.ts';
import type { HypervisorDriver } from '../../../../drivers/hypervisor/types.ts';
import { sleep } from '../../../../runtime/sleep.ts';
import type { ActionWorld } from '../../../base/steps/types.ts';

const timeout_ms = 20_000;
const poll_ms = 100;

/**
 * @throws Error if the Raft log records a switch for the instance, and the guest does not complete it in
 * time.
 */
export async function awaitSwitch(
  { env, state }: ActionWorld,
  driver: HypervisorDriver,
  uuid: string,
): Promise<void> {
  const instance = state.get('instances', uuid);
  if (instance === undefined || switchedTo(state, instance) === null) return;
  for (const deadline_ms = env.now_ms() + timeout_ms; env.now_ms() < deadline_ms; await sleep(env, poll_ms)) {
    const guest = (await driver.list()).find((one) => one.uuid === uuid);
    if (guest === undefined || (guest.switched_to !== undefined && guest.paused_by_disks === undefined))
      return;
  }
  throw new Error(
    `${instance.name} did not continue on its secondary replicas within ${timeout_ms / 1000} s; use skein instance failover`,
  );
}
