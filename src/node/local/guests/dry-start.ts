/**
 * Checks on an instance's node whether the instance could be started (a dry start), without touching its
 * disks or a running guest.
 */
import type { StateView } from '../../../config/api.ts';
import type { Instance } from '../../../config/model.ts';
import { DriverError } from '../../../drivers/types.ts';
import { type Drivers, hypervisorOf } from '../../base/host/drivers.ts';
import type { DryStart } from '../../base/peer-calls.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { directoryProblem } from '../disks/node-storage.ts';
import { guestSpec } from './guest-spec.ts';

interface Host {
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Drivers;
}

export async function dryStartHere({ state, drivers }: Host, instance: Instance): Promise<DryStart> {
  const paths = instance.disks.map(() => '');
  const guest = guestSpec(state, instance, {}, paths);
  try {
    const unchecked = (await hypervisorOf(drivers, instance.hypervisor).dryStart?.(guest)) ?? [];
    return { problem: null, unchecked };
  } catch (error) {
    // A timeout says nothing about the guest's settings.
    if (!(error instanceof DriverError) || error.code === 'timeout') throw error;
    return { problem: error.hint ? `${error.message} (${error.hint})` : error.message, unchecked: [] };
  }
}

/**
 * Performs a dry start for an instance whose disks have yet to be moved to this node. It also checks the
 * storage directory that will hold them.
 */
export async function checkArrival(world: ActionWorld, instance: Instance): Promise<DryStart> {
  const problem = await directoryProblem(world, instance.disk_template);
  return problem === null ? await dryStartHere(world, instance) : { problem, unchecked: [] };
}

/**
 * Serves the requests of other nodes for a dry start on this node.
 * @param host Its `catchUp` waits until this node has applied the configuration changes that the caller may
 * just have made.
 */
export function serveDryStarts(
  world: ActionWorld,
  host: { readonly mesh: Pick<Mesh, 'handle'>; readonly catchUp: () => Promise<unknown> },
): void {
  host.mesh.handle('instance.dry-start', async (_from, params) => {
    await host.catchUp();
    const instance = world.state.get('instances', params.instance);
    if (!instance) throw new Error('the instance is not in the configuration of its node yet');
    return await checkArrival(world, instance);
  });
}
