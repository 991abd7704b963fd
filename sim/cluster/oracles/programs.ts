/**
 * O1 for programs of steps: once the log has ended a step because its node is lost, the disks are another
 * job's, and its program writes them no more.
 */
import type { StateView } from '../../../src/config/api.ts';
import { stepKey } from '../../../src/config/keys.ts';
import type { Kernel } from '../host/kernel.ts';

/**
 * The key of the open step that runs a script on this instance's disks; null when no other host can get
 * these.
 */
export function writingStep(state: StateView, instance: string): string | null {
  if (!['sharedfile', 'mirror'].includes(state.get('instances', instance)?.disk_template ?? '')) return null;
  const found = state
    .list('steps')
    .find(
      ({ verb, status, args }) =>
        status === 'open' && verb.startsWith('os.') && (args as { instance?: string }).instance === instance,
    );
  return found === undefined ? null : stepKey(found.job, found.op, found.step);
}

/** The breach on this host; null: none. @param state a leader's */
export function writesOn(state: StateView, kernel: Kernel | null): string | null {
  if (kernel === null || kernel.frozen) return null;
  for (const { step, writes } of kernel.programs.values())
    if (writes && step !== null && state.get('steps', step)?.status === 'node-lost')
      return `O1: the program of step ${step} writes on ${kernel.host}, and the log has given that step up`;
  return null;
}
