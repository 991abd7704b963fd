/**
 * Releases the resources that a guest held on this host, such as its tap devices and active disks, if it
 * ended without a job stopping it. For example, the OOM killer or the keeper (the host's supervisor process)
 * may have ended it, or the keeper may have restarted, possibly while the agent was down. The resources are
 * listed in docs/internals/fencing.md, "What a killed guest leaves".
 */
import type { StateView } from '../../../config/api.ts';
import type { GuestRemains, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import { deactivateInstance } from './disk-activation.ts';

export interface RemainsDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'now_ms'>;
  readonly state: Pick<StateView, 'get' | 'list'>;
  readonly drivers: Pick<Drivers, 'hypervisors' | 'storage' | 'images'>;
  readonly node_uuid: string;
  /**
   * Returns whether this node has a valid lease, and has applied the Raft log up to the index that the lease
   * names.
   */
  isCurrent(): boolean;
}

export interface RemainsLoop {
  /** Call it when the keeper reports that this process has exited. */
  exited(process_name: string): void;
  /**
   * Call it at every lease renewal, whether or not the lease was granted. The loop has no timer of its own.
   */
  wake(): void;
  stop(): void;
}

interface Entry extends GuestRemains {
  readonly driver: HypervisorDriver;
  readonly found_ms: number;
  is_disconnected: boolean;
  is_deactivated: boolean;
}

type Task = 'disconnect' | 'deactivate' | 'remove';

/**
 * The delay after a guest exits. If a job has stopped the guest, the job releases everything itself within
 * this time.
 */
const settle_ms = 1_000;
/**
 * The delay before disks are deactivated. Automatic repair usually restarts the guest within this time, and
 * then needs the disks again.
 */
const restart_ms = 10_000;
const retry_ms = 10_000;

export function createRemainsLoop(deps: RemainsDeps): RemainsLoop {
  const { env, state, node_uuid } = deps;
  const drivers = [...deps.drivers.hypervisors.values()].filter((driver) => driver.remains !== undefined);
  let entries: readonly Entry[] = [];
  let must_list = drivers.length > 0;
  let not_before_ms = 0;

  /**
   * Returns whether a job has a step on this node that mentions the instance or its disks. The steps of a job
   * stay in the state until the job ends. Their arguments are searched as text, because they name instances
   * and disks in many different fields.
   */
  function isUsedByJob(uuid: string): boolean {
    const instance = state.get('instances', uuid);
    const steps = state.list('steps').filter(({ node }) => node === node_uuid);
    // A guest without an instance may be a temporary guest, whose job has yet to read its console.
    if (instance === undefined) return steps.length > 0;
    const text = JSON.stringify(steps.map(({ args }) => args));
    return [uuid, ...instance.disks].some((id) => text.includes(id));
  }

  function nextTask(entry: Entry): Task | null {
    // Disconnecting the guest's NICs does not wait for a lease, because a host that is cut off from the
    // cluster must also stop announcing the guest's routes.
    if (!entry.is_disconnected) return 'disconnect';
    if (!deps.isCurrent()) return null;
    const instance = state.get('instances', entry.uuid);
    if (instance?.owner.node !== node_uuid && instance?.migration?.node !== node_uuid)
      return isUsedByJob(entry.uuid) ? null : 'remove';
    // The administrator may have activated the disks of an instance that is meant to be down.
    if (entry.is_deactivated || instance.admin_state !== 'up') return null;
    return env.now_ms() - entry.found_ms < restart_ms || isUsedByJob(entry.uuid) ? null : 'deactivate';
  }

  async function list(): Promise<void> {
    must_list = false;
    const found: Entry[] = [];
    for (const driver of drivers)
      for (const remains of (await driver.remains?.list()) ?? [])
        found.push({
          ...remains,
          driver,
          found_ms: env.now_ms(),
          is_disconnected: false,
          is_deactivated: false,
        });
    entries = found.map(
      (one) =>
        entries.find(
          ({ driver, name, uuid }) => driver === one.driver && name === one.name && uuid === one.uuid,
        ) ?? one,
    );
  }

  /**
   * Returns whether another guest has taken over the entry's resources. After a rename or a change of
   * hypervisor, the instance's next guest uses the same tap devices and disks.
   */
  function isSuperseded({ name, uuid, driver }: Entry, running: ReadonlySet<string>): boolean {
    if (running.has(uuid)) return true;
    const instance = state.get('instances', uuid);
    return (
      instance?.owner.node === node_uuid && (instance.name !== name || instance.hypervisor !== driver.name)
    );
  }

  async function release(entry: Entry, running: ReadonlySet<string>): Promise<void> {
    const task = nextTask(entry);
    if (task === null) return;
    if (isSuperseded(entry, running)) {
      entry.is_disconnected = true;
      entry.is_deactivated = true;
    } else if (task === 'disconnect') {
      await entry.driver.remains?.disconnect(entry.name);
      entry.is_disconnected = true;
    } else {
      await deactivateInstance(deps, entry.uuid);
      entry.is_deactivated = true;
      if (nextTask(entry) !== 'remove') return;
      await entry.driver.cleanup(entry.name);
      entries = entries.filter((other) => other !== entry);
    }
  }

  const releasing = startTask(env, 'guest-remains', {
    on_failure: ['warn', 'cannot release what a guest has left on this host'],
    run: () => run().catch(failed),
  });

  function failed(error: Error, guest?: string): void {
    releasing.fail(error, { guest });
    must_list = true;
    not_before_ms = env.now_ms() + retry_ms;
  }

  async function run(): Promise<void> {
    await list();
    if (entries.length === 0) return;
    const guests = await Promise.all(drivers.map((driver) => driver.list()));
    const running = new Set(guests.flat().map(({ uuid }) => uuid));
    for (const entry of entries)
      await release(entry, running).catch((error: Error) => failed(error, entry.name));
  }

  return {
    exited(process_name) {
      if (drivers.length === 0 || !process_name.startsWith('guest/')) return;
      entries = entries.filter(({ name }) => `guest/${name}` !== process_name);
      if (!must_list) not_before_ms = env.now_ms() + settle_ms;
      must_list = true;
    },
    wake() {
      if (!releasing.isIdle() || env.now_ms() < not_before_ms) return;
      if (must_list || entries.some((entry) => nextTask(entry) !== null)) releasing.wake();
    },
    stop() {
      releasing.stop();
      entries = [];
      drivers.length = 0;
    },
  };
}
