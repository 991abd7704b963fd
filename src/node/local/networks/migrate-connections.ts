/**
 * Copies the firewall's connection-tracking entries of a guest to the destination node of its migration, so
 * that the guest's security groups still allow its established connections there.
 */
import { nicFilter } from '../../../config/firewall/nic-filter.ts';
import { networkOfNic } from '../../../config/firewall/policy.ts';
import type { Instance } from '../../../config/model.ts';
import { heldNics } from '../../../config/networks/pool.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';

/**
 * The wait for the copy is limited, because the guest is paused during it. Any remaining connections are
 * copied while the guest already runs on the target.
 */
const max_pause_ms = 300;
const entries_per_call = 2_000;

/**
 * Call it once the guest is paused. It never rejects, because lost connections are better than a failed
 * migration.
 */
export async function sendConnections(
  { env, state, drivers, ask }: Pick<ActionWorld, 'env' | 'state' | 'drivers' | 'ask'>,
  instance: Instance,
  target: string,
): Promise<void> {
  const { guest_networks } = drivers;
  const tracked = heldNics(instance).filter(
    (nic) => nicFilter(nic, networkOfNic(state, nic)).groups.length > 0,
  );
  if (guest_networks === undefined || tracked.length === 0) return;
  const copies = [...new Set(tracked.map(({ uuid }) => uuid))].map(async (nic) => {
    const all = await guest_networks.connections(nic);
    for (let at = 0; at < all.length; at += entries_per_call) {
      const entries = all.slice(at, at + entries_per_call);
      await ask(target, 'migration.connections', { instance: instance.uuid, nic, entries });
    }
  });
  const copied = Promise.all(copies).catch((error: Error) =>
    guest_networks.problems.notice(
      `the migration of ${instance.name} may have interrupted its connections: ${error.message}`,
    ),
  );
  const timeout = Promise.withResolvers<void>();
  const cancel = env.after(max_pause_ms, timeout.resolve);
  await Promise.race([copied, timeout.promise]);
  cancel();
}

export function serveConnections(
  { state, drivers, node_uuid }: Pick<ActionWorld, 'state' | 'drivers' | 'node_uuid'>,
  mesh: Pick<Mesh, 'handle'>,
): void {
  mesh.handle('migration.connections', async (from, { instance: uuid, nic, entries }) => {
    const instance = state.get('instances', uuid);
    const { owner, migration, owner_log = [] } = instance ?? {};
    const [source, target] = migration ? [owner, migration] : [owner_log.at(-1)?.from, owner];
    if (!instance || target?.node !== node_uuid || state.get('nodes', source?.node ?? '')?.member !== from)
      throw new Error(`the instance is not being migrated from member ${from} to this node`);
    if (!heldNics(instance).some((held) => held.uuid === nic))
      throw new Error(`${instance.name} has no such NIC`);
    await drivers.guest_networks?.addConnections(nic, entries);
    return null;
  });
}
