/**
 * Handles a guest that a disk error has paused and that cannot switch to its secondary replicas. QEMU can
 * only repeat the request, and cannot be told to pass the error on. If the error persists, the guest is
 * therefore ended, and automatic repair starts it again in a process that reports errors to it
 * (`pausesOnError`).
 */

import { soundNodeIn, unfitSource } from '../../../../config/ha/good-replica.ts';
import { isWatcherPaused } from '../../../../config/ha/watcher-pause.ts';
import { featureOf } from '../../../../drivers/hypervisor/features.ts';
import { guestSpec } from '../../guests/guest-spec.ts';
import { needCurrentReplicas } from '../generations/check.ts';
import type { MirrorLoopDeps } from '../loop-deps.ts';
import { type FailedGuest, mayResume } from './switch.ts';

const retry_interval_ms = 1_000;
const retries_before_restart = 5;
/**
 * An error that comes more than this long after the last retry counts as a new error. The time is long
 * because a disk may need minutes to fail one request.
 */
const forget_after_ms = 300_000;

export interface Retries {
  count: number;
  last_ms: number;
}

/**
 * Retries the failed request, or ends the guest after too many retries. Call it only if the Raft log records
 * the failure and no switch.
 */
export async function retryOrRestart(
  deps: MirrorLoopDeps,
  failed: FailedGuest,
  retries: Retries,
): Promise<void> {
  const { env } = deps;
  const { driver, guest } = failed;
  const since_ms = env.now_ms() - retries.last_ms;
  if (since_ms < retry_interval_ms || !mayResume(deps, guest)) return;
  retries.count = since_ms > forget_after_ms ? 0 : retries.count + 1;
  retries.last_ms = env.now_ms();
  if (retries.count < retries_before_restart) return await featureOf(driver, 'mirror').retry(guest.name);
  retries.count = 0;
  if (!(await wouldStartAgain(deps, failed))) return;
  const now = (await driver.list()).find(({ name }) => name === guest.name);
  if (now?.paused_by_disks === undefined || !mayResume(deps, guest)) return;
  env.log('error', 'restarting a guest: its disk keeps failing, and no other replica is in sync', {
    guest: guest.name,
  });
  await driver.stop(guest.name, 0);
}

/**
 * Returns whether the guest would be restarted if it were ended. If not, it is better to leave the guest
 * paused.
 * @throws Error if the guest's storage or settings would prevent a start.
 */
async function wouldStartAgain(deps: MirrorLoopDeps, { driver, disks }: FailedGuest): Promise<boolean> {
  const { env, state } = deps;
  const { instance } = disks[0]!;
  if (unfitSource(state, instance) !== null || instance.admin_state !== 'up') return false;
  if (isWatcherPaused(state.get('cluster', 'cluster')?.tags ?? [], env.wall_s())) return false;
  await needCurrentReplicas(deps, instance);
  await driver.dryStart?.(
    guestSpec(
      state,
      instance,
      {},
      disks.map(() => ''),
    ),
  );
  return soundNodeIn(state, instance) === null;
}
