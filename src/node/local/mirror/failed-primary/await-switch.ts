/**
 * Repair begins a migration as soon as a switch is in the Raft log, but the guest can only leave once it has
 * resumed.
 */

import { switchedTo } from '../../../../config/disks/switched.ts';
import type { HypervisorDriver } from '../../../../drivers/hypervisor/types.ts';
import { sleep } from '../../../../runtime/sleep.ts';
import type { ActionWorld } from '../../../base/steps/types.ts';

const timeout_ms = 20_000;
const poll_ms = 100;

/** @throws if the instance is switched in the Raft log, and its guest does not follow in time */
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
