/**
 * Registers a job step's program with the keeper, the host's supervisor process, before the program begins to
 * write. The keeper can then fence it: kill it if this node loses its lease (docs/internals/fencing.md,
 * "Programs that write to disks"). An agent that was frozen after it accepted the step may have a new lease
 * without knowing yet that the step has ended. As when a guest is started, there is therefore no `await`
 * between checking the state and sending the request to the keeper.
 */

import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { withActiveDisks } from '../guests/disk-activation.ts';

const poll_ms = 100;
/**
 * How long to wait for a lease. A late renewal must not fail the step. If no renewal comes, the step fails,
 * unless high availability is suspended (disarmed) on the host.
 */
const timeout_ms = 60_000;

/**
 * Resolves when the program may begin.
 * @param signal Aborts when the program's job step is over.
 */
export async function fenceProgram(
  world: Pick<ActionWorld, 'env' | 'mayStart' | 'adopt'>,
  pid: number,
  signal: AbortSignal,
): Promise<void> {
  for (let waited_ms = 0; !signal.aborted; waited_ms += poll_ms) {
    const refusal = world.mayStart();
    if (refusal === null) return world.adopt(pid);
    if (waited_ms >= timeout_ms) throw new Error(`the script cannot run without a lease: ${refusal}`);
    await sleep(world.env, poll_ms);
  }
  throw new Error('the script was not started');
}

/**
 * Activates disks for a job step that fills them. If another host could take the disks over, the writes go
 * through a process that the keeper can fence.
 */
export function withFencedStorage<T>(
  world: ActionWorld,
  template: string,
  specs: readonly DiskSpec[],
  signal: AbortSignal,
  use: (storage: StorageDriver) => Promise<T>,
): Promise<T> {
  const storage = storageOf(world.drivers, template);
  const fence = { signal, admit: (pid: number) => fenceProgram(world, pid, signal) };
  const disks = specs.map((spec) => ({ template, spec }));
  return withActiveDisks(world, disks, () => storage.fenced?.(fence, use) ?? use(storage));
}
