/**
 * Serves the calls that the source node of a live migration makes to this node, the target. The main call
 * returns the endpoint at which the incoming guest waits, and the migration key. Only the source node is
 * answered, and only while the applied state records the migration. The key is sent only over the encrypted
 * connections between the nodes (the mesh). During a post-copy migration, the source can also ask the running
 * guest to listen again, and already has the key by then.
 */

import type { StateView } from '../../../config/api.ts';
import { featureOf } from '../../../drivers/hypervisor/features.ts';
import type { Migration } from '../../../drivers/hypervisor/types.ts';
import { type Drivers, hypervisorOf } from '../../base/host/drivers.ts';
import type { Mesh } from '../../base/typed-mesh.ts';

/** This is shorter than the timeout of the source node's call, so that the source gets an answer. */
const load_timeout_ms = 8_000;

export interface MigrationEndpointDeps {
  readonly state: StateView;
  readonly drivers: Drivers;
  readonly mesh: Pick<Mesh, 'handle'>;
  readonly node_uuid: string;
  readonly boot: number;
}

export function serveMigrationEndpoints({
  state,
  drivers,
  mesh,
  node_uuid,
  boot,
}: MigrationEndpointDeps): void {
  function incoming(from: number, uuid: string): { readonly name: string; readonly driver: Migration } {
    const instance = state.get('instances', uuid);
    const migration = instance?.migration;
    if (!instance || migration?.node !== node_uuid || migration.boot !== boot)
      throw new Error('the instance is not being migrated to this node');
    if (state.get('nodes', instance.owner.node)?.member !== from)
      throw new Error(`member ${from} is not the primary node of ${instance.name}`);
    return {
      name: instance.name,
      driver: featureOf(hypervisorOf(drivers, instance.hypervisor), 'migration'),
    };
  }

  mesh.handle('migration.door', async (from, params) => {
    const { name, driver } = incoming(from, params.instance);
    return driver.endpoint(name);
  });
  mesh.handle('migration.load-problem', async (from, params) => {
    const { name, driver } = incoming(from, params.instance);
    return (await driver.loadProblem?.(name, load_timeout_ms)) ?? null;
  });
  mesh.handle('migration.changes', async (from, { instance, changes }) => {
    const { name } = incoming(from, instance);
    const { capture } = hypervisorOf(drivers, state.get('instances', instance)!.hypervisor);
    await capture?.carried?.receive(name, changes);
    return null;
  });
  mesh.handle('migration.listen', async (from, params) => {
    const instance = state.get('instances', params.instance);
    const { owner, memory_from } = instance ?? {};
    if (!instance || !memory_from || owner?.node !== node_uuid || owner.boot !== boot)
      throw new Error('no post-copy migration of the instance to this node is in progress');
    if (state.get('nodes', memory_from.node)?.member !== from)
      throw new Error(`member ${from} does not have the memory of ${instance.name}`);
    return featureOf(hypervisorOf(drivers, instance.hypervisor), 'postcopy').listenAgain(instance.name);
  });
}
