/**
 * Determines how far a guest that was just started has got with booting: whether it has written to a disk,
 * and whether its guest agent answers.
 */

import type { Instance } from '../../../config/model.ts';
import type { GuestDetails } from '../../../drivers/hypervisor/types.ts';
import type { Readiness } from '../../../ops/verbs/guest-verbs.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import { type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';

const poll_ms = 1_000;

/** The UUIDs of the guests whose guest agent answers. */
export const answeringGuests = (details: readonly GuestDetails[]): readonly string[] =>
  details.filter(({ addresses }) => addresses !== null).map(({ uuid }) => uuid);

/**
 * A running guest has not necessarily booted, because firmware that finds nothing to boot keeps running too.
 * But such firmware writes to no data disk, so a write counts as a sign of booting.
 */
async function readinessOf({ drivers, state }: ActionWorld, instance: Instance): Promise<Readiness> {
  const driver = hypervisorOf(drivers, instance.hypervisor);
  const guest = (await driver.list()).find(({ uuid }) => uuid === instance.uuid);
  if (guest === undefined || guest.state === 'shutdown') return 'ended';
  if (answeringGuests((await driver.details?.()) ?? []).includes(instance.uuid)) return 'agent';
  const counters = (await driver.usage?.())?.find(({ uuid }) => uuid === instance.uuid)?.disks ?? [];
  const isData = (index: string): boolean => !state.get('disks', instance.disks[Number(index)] ?? '')?.role;
  return counters.some(({ disk, written_bytes }) => written_bytes > 0 && isData(disk)) ? 'wrote' : 'silent';
}

export const awaitReady: Actions['instance.await-ready'] = async (world, args, ctx) => {
  const { env } = world;
  const instance = instanceOf(world, args.instance);
  const deadline_ms = env.now_ms() + args.timeout_s * 1000;
  for (;;) {
    const found = await readinessOf(world, instance);
    const is_booting = found === 'silent' || (found === 'wrote' && !args.until_write);
    if (!is_booting || env.now_ms() >= deadline_ms) return found;
    await sleep(env, poll_ms);
    ctx.signal.throwIfAborted();
  }
};
