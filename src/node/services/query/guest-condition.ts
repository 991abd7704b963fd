/** Determines what a guest is doing, in more detail than Ganeti's `status` field allows. Pure. */
import type { Instance } from '../../../config/model.ts';
import type { InstanceJobs } from '../../cluster/ha/job-watch.ts';
import type { LiveGuest } from './context.ts';

const starts_guest = /^OP_INSTANCE_(STARTUP|REBOOT|FAILOVER|CREATE)$/;

/** Returns whether the guest's process is being set up, or a running job is about to create it. */
export function isStarting(
  instance: Instance,
  guest: LiveGuest | undefined,
  jobs: () => InstanceJobs,
): boolean {
  if (guest !== undefined) return guest.state === 'starting';
  if (instance.admin_state !== 'up') return false;
  const ops = jobs().holders.get(instance.uuid)?.job.ops ?? [];
  return ops.some(({ status, input }) => status === 'running' && starts_guest.test(input.OP_ID));
}

export function guestCondition(
  instance: Instance,
  guest: LiveGuest | undefined,
  jobs: () => InstanceJobs,
): 'starting' | 'running' | 'paused' | 'unresponsive' | 'stopped' {
  if (isStarting(instance, guest, jobs)) return 'starting';
  if (guest === undefined || guest.state === 'shutdown') return 'stopped';
  if (guest.halt === 'no-answer' || guest.halt === 'deadlock' || guest.storage_hang) return 'unresponsive';
  return guest.state === 'paused' || guest.halt !== undefined ? 'paused' : 'running';
}
