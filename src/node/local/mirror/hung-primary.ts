/**
 * Stops a guest on a mirror or on Ceph for a failover, even if its storage hangs and the process
 * therefore cannot exit (docs/internals/fencing.md, "A killed process that cannot exit"). Every other kind of
 * stop succeeds only when the process is gone.
 */

import { nodesInSync } from '../../../config/ha/protected.ts';
import type { GuestInfo, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { NodeVerbs } from '../../../ops/verbs/node-verbs.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { startTask } from '../../../runtime/task.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { hasClients } from '../disks/disk-clients.ts';
import { mirroredDisks, mirrorSpec } from './disks.ts';

type Stop = NodeVerbs['instance.stop'];

const isolation_timeout_ms = 20_000;
const poll_ms = 200;
const shutdown_check_ms = 20_000;

/** @param stop Performs the ordinary stop. */
export async function stopForFailover(
  world: ActionWorld,
  driver: HypervisorDriver,
  listed: GuestInfo,
  { to, if_hung }: NonNullable<Stop['args']['failover']>,
  stop: () => Promise<Stop['result']>,
): Promise<Stop['result']> {
  // Storage that answers with errors does not hold up a shutdown, and the guest may have other disks to
  // close.
  if (listed.storage_hang === 'failing') return await stop();
  const guest = if_hung ? await afterFailedProbe(world, driver, listed) : listed;
  const { name, uuid, state, storage_hang } = guest;
  const hangs = storage_hang !== undefined || state === 'killed';
  if (if_hung && !hangs) throw new Error(`${name} was not stopped, because its storage answers again`);
  // The secondary replicas may have gone out of sync since the job was planned.
  if (hangs && !hasAllWrites(world, uuid, to))
    throw new Error(`${name} was not stopped, because ${whyUnsafe(world, uuid)}`);
  try {
    if (!hangs) return await stop().finally(killIfItHangs(world, driver, guest, to));
    // Kill the guest directly. It could not shut down with hanging storage, and the rest of an ordinary stop
    // would wait for the storage.
    world.stopping(uuid);
    await driver.stop(name, 0, false);
    return { was_running: true };
  } catch (error) {
    if (!(await isIsolated(world, driver, guest))) throw error;
    await holdGates(world, uuid);
    return { was_running: true, stuck: true };
  }
}

const whyUnsafe = (world: ActionWorld, uuid: string): string =>
  mirroredDisks(world.state, instanceOf(world, uuid)).length > 0
    ? 'its secondary replicas are no longer in sync'
    : 'its writes may still reach the share';

function hasAllWrites(world: ActionWorld, uuid: string, node: string): boolean {
  const instance = instanceOf(world, uuid);
  return hasClients(instance) || nodesInSync(mirroredDisks(world.state, instance))?.has(node) === true;
}

/**
 * Probes Ceph for a guest that uses it, and returns the guest as it is afterwards.
 * @throws Error if another host would be no better.
 */
async function afterFailedProbe(
  world: ActionWorld,
  driver: HypervisorDriver,
  guest: GuestInfo,
): Promise<GuestInfo> {
  const instance = instanceOf(world, guest.uuid);
  if (!hasClients(instance) || guest.state === 'killed') return guest;
  const verdict = await storageOf(world.drivers, instance.disk_template).clients?.probe();
  if (!verdict?.problem)
    throw new Error(`${guest.name} was not stopped, because its node reaches Ceph again`);
  if (verdict.is_general) throw new Error(`${guest.name} was not stopped, because ${verdict.problem}`);
  const now = (await driver.list()).find(({ pid }) => pid === guest.pid);
  if (now === undefined) throw new Error(`${guest.name} has ended in the meantime`);
  return now;
}

/**
 * Kills the guest if its storage turns out to hang during a shutdown. A hang takes a while to be noticed, so
 * a shutdown may begin that can never finish. The returned function ends the monitoring.
 */
function killIfItHangs(
  world: ActionWorld,
  driver: HypervisorDriver,
  { name, uuid, pid }: GuestInfo,
  to: string,
): () => void {
  const { env } = world;
  async function check(signal: AbortSignal): Promise<number | null> {
    const now = (await driver.list()).find((one) => one.uuid === uuid && one.pid === pid);
    if (signal.aborted) return null;
    if (!now?.storage_hang || !hasAllWrites(world, uuid, to)) return shutdown_check_ms;
    await driver.stop(name, 0, false);
    return null;
  }
  const log = ({ message }: Error): void =>
    env.log('info', 'a guest has not stopped yet', { guest: name, error: message });
  return startTask(env, null, { first_ms: shutdown_check_ms, on_failure: log, run: check }).stop;
}

/**
 * Waits until the killed process runs no code and has no network, or has exited after all. Returns false if
 * that does not happen.
 */
async function isIsolated(
  { env }: ActionWorld,
  driver: HypervisorDriver,
  { uuid }: GuestInfo,
): Promise<boolean> {
  for (let waited_ms = 0; waited_ms < isolation_timeout_ms; waited_ms += poll_ms) {
    const guest = (await driver.list()).find((one) => one.uuid === uuid);
    if (guest === undefined) return waited_ms > 0;
    if (guest.is_isolated) return true;
    await sleep(env, poll_ms);
  }
  return false;
}

/**
 * Stops the disk gate, the process that forwards writes, from relaying the guest's writes to the secondary.
 * The sockets of the killed process stay open, and may still contain writes.
 */
async function holdGates(world: ActionWorld, uuid: string): Promise<void> {
  const { state, drivers } = world;
  const statuses = await drivers.mirror.status();
  for (const one of mirroredDisks(state, instanceOf(world, uuid))) {
    const relays = statuses.some(
      (gate) => gate.disk === one.disk.uuid && gate.role === 'primary' && gate.mode === 'relay',
    );
    // The replica's path is left out, because finding it may need the storage.
    if (relays) await drivers.mirror.lead(mirrorSpec(state, one, ''), null);
  }
}
