/**
 * Checks oracle O1 (only one host at a time uses an instance) for the programs that job steps run, such as OS
 * install scripts. Once the Raft log records that a step has ended because its node is lost, another job may
 * use the disks, so the step's program must no longer write to them.
 */
import type { StateView } from '../../../src/config/api.ts';
import { stepKey } from '../../../src/config/keys.ts';
import type { Kernel } from '../host/kernel.ts';

/**
 * Returns the key of the open step that runs a script on this instance's disks. Returns null if there is
 * none, or if no other host can access the disks.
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

/**
 * Returns the violation on this host, or null if there is none.
 * @param state The state of a leader.
 */
export function writesOn(state: StateView, kernel: Kernel | null): string | null {
  if (kernel === null || kernel.frozen) return null;
  for (const { step, writes } of kernel.programs.values())
    if (writes && step !== null && state.get('steps', step)?.status === 'node-lost')
      return `O1: the program of step ${step} writes on ${kernel.host}, and the log has given that step up`;
  return null;
}
