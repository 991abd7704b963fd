/**
 * Stops a mirrored guest for a failover although this host's storage may hang (docs/internals/fencing.md, "A
 * killed process that cannot exit"). Every other stop still needs the process to be gone.
 */
import { nodesInSync } from '../../../config/ha/protected.ts';
import type { GuestInfo, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { NodeVerbs } from '../../../ops/verbs/node-verbs.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { startTask } from '../../../runtime/task.ts';
import { type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { mirroredDisks, mirrorSpec } from './disks.ts';

type Stop = NodeVerbs['instance.stop'];

const isolation_timeout_ms = 20_000;
const poll_ms = 200;
const shutdown_check_ms = 20_000;

/** @param stop the ordinary stop */
export async function stopForFailover(
  world: ActionWorld,
  driver: HypervisorDriver,
  guest: GuestInfo,
  { to, if_hung }: NonNullable<Stop['args']['failover']>,
  stop: () => Promise<Stop['result']>,
): Promise<Stop['result']> {
  const { name, uuid, state, storage_hang } = guest;
  const hangs = storage_hang !== undefined || state === 'killed';
  if (if_hung && !hangs) throw new Error(`${name} was not stopped, because its storage answers again`);
  // The secondary may have fallen behind since the job made its plan.
  if (hangs && !nodesInSync(mirroredDisks(world.state, instanceOf(world, uuid)))?.has(to))
    throw new Error(`${name} was not stopped, because its secondary replicas are no longer in sync`);
  try {
    if (!hangs) return await stop().finally(killIfItHangs(world, driver, guest, to));
    // The guest could not shut down, and the rest of an ordinary stop would wait for the storage.
    world.stopping(uuid);
    await driver.stop(name, 0, false);
    return { was_running: true };
  } catch (error) {
    if (!(await isIsolated(world, driver, guest))) throw error;
    await holdGates(world, uuid);
    return { was_running: true, stuck: true };
  }
}

/**
 * A hang takes a while to be noticed, so a shutdown may begin that can never finish. The result ends the
 * watch.
 */
function killIfItHangs(
  world: ActionWorld,
  driver: HypervisorDriver,
  { name, uuid, pid }: GuestInfo,
  to: string,
): () => void {
  const { env, state } = world;
  async function check(signal: AbortSignal): Promise<number | null> {
    const now = (await driver.list()).find((one) => one.uuid === uuid && one.pid === pid);
    if (signal.aborted) return null;
    if (!now?.storage_hang || !nodesInSync(mirroredDisks(state, instanceOf(world, uuid)))?.has(to))
      return shutdown_check_ms;
    await driver.stop(name, 0, false);
    return null;
  }
  const log = ({ message }: Error): void =>
    env.log('info', 'a guest has not stopped yet', { guest: name, error: message });
  return startTask(env, null, { first_ms: shutdown_check_ms, on_failure: log, run: check }).stop;
}

/** Whether the process runs no code and has no network, or has exited after all. */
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

/** The process's sockets stay open, and may still contain writes. */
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
