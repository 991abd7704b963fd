/**
 * Keeps this host's members of device pools ready, and lends them to guests (docs/internals/passthrough.md).
 * Which guest has a device is never stored: it follows from the guests that exist, and from the starts that
 * are under way.
 */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import { whyWithdrawn } from '../../../config/devices/pools.ts';
import type { Instance, InstanceDevice } from '../../../config/model.ts';
import { sameData } from '../../../config/store/canonical.ts';
import type { DeviceDriver, HostDevice, PassedDevice } from '../../../drivers/devices/types.ts';
import type { GuestInfo, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { DeviceReport, ListedDevice } from '../../../ops/verbs/device-verbs.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import { createQueue } from '../../../runtime/turns.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import { findMembers, hasTwin, hostStorage, type OwnMember, ownMembers } from './members.ts';

export interface HostDevicesDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'wall_s'>;
  readonly state: StateView;
  readonly driver: DeviceDriver;
  readonly hypervisors: Drivers['hypervisors'];
  readonly node_uuid: string;
  readonly boot: number;
  /** False if the keeper would pause a guest with devices instead of killing it. */
  readonly keeper_fences_devices: boolean;
  /** Whether this node has a lease and a current configuration. */
  isCurrent(): boolean;
  propose(command: Command): Promise<void>;
  /** Is called when the report has changed. */
  changed(): void;
}

interface Holder {
  readonly hypervisor: HypervisorDriver;
  readonly guest: GuestInfo;
  readonly passed: PassedDevice;
}

interface Examined {
  readonly member: OwnMember;
  readonly device: HostDevice | undefined;
  readonly holder: Holder | undefined;
  problem: string | null;
}

const every_ms = 10_000;
const max_waiting_lists = 16;
const old_keeper =
  "the host's keeper is from a release that cannot fence such guests; drain the node and restart skeind there";

export class HostDevices {
  readonly #deps: HostDevicesDeps;
  /** Has at most one step of the periodic check and one list, so that a start never waits long for them. */
  readonly #turns = createQueue();
  readonly #lists = createQueue();
  readonly #task: Task;
  /** The instance that is starting with each member, by their UUIDs. */
  readonly #starting = new Map<string, string>();
  /** The members that have not been used since they passed a reset. */
  readonly #clean = new Set<string>();
  /** The reasons of the withdrawals that the Raft log does not have yet. */
  readonly #withdrawing = new Map<string, string>();
  /** The members that this agent has seen bound. It gives them back when they leave their pools. */
  readonly #bound = new Map<string, OwnMember>();
  /** The epochs of the instances whose last start found no device. */
  readonly #refused = new Map<string, number>();
  /** Where the members were last found. A USB device may have left its own port. */
  #places: readonly string[] = [];
  #report: DeviceReport = {};
  #seen: readonly unknown[] | undefined;

  constructor(deps: HostDevicesDeps) {
    this.#deps = deps;
    this.#task = startTask(deps.env, 'host-devices', {
      first_ms: null,
      every_ms: () => (this.#bound.size + this.#members().length > 0 ? every_ms : null),
      on_failure: ['warn', 'cannot check the devices for guests'],
      run: () => this.#tend(),
    });
  }

  /** Call it when Raft entries were applied, or the lease has changed. */
  wake(): void {
    const now = [this.#deps.state.list('device_pools'), this.#deps.isCurrent()] as const;
    if (now.every((value, at) => value === this.#seen?.[at])) return;
    this.#seen = now;
    if (now[0].length + this.#bound.size > 0) this.#task.wake();
  }

  /** Call it when a process has exited, so that the host's drivers do not keep the USB device it left. */
  exited(): void {
    if (this.#bound.size > 0) this.#task.wake();
  }

  stop(): void {
    this.#task.stop();
  }

  report(): { readonly devices?: DeviceReport } {
    return Object.keys(this.#report).length > 0 ? { devices: this.#report } : {};
  }

  /** Resolves with the host's devices, or those with these addresses, whether they are in a pool or not. */
  async list(addresses?: readonly string[]): Promise<readonly ListedDevice[]> {
    if (this.#lists.size() >= max_waiting_lists)
      throw new Error(
        `${max_waiting_lists} requests are already waiting for the list of devices; try again later`,
      );
    return await this.#lists.take(() => this.#turns.take(() => this.#list(addresses)));
  }

  async #list(addresses?: readonly string[]): Promise<readonly ListedDevice[]> {
    const examined = await this.#examine();
    const listed: ListedDevice[] = [];
    const all = await this.#deps.driver.list();
    for (const device of all) {
      if (addresses?.includes(device.address) === false) continue;
      const own = examined.find((one) => one.device?.functions.some((f) => f.address === device.address));
      const is_lent = own && (own.holder !== undefined || this.#starting.has(own.member.uuid));
      const problem = is_lent ? null : await this.#whyUnfit(device);
      const { file: _file, problem: _problem, serial, ...shown } = device;
      listed.push({
        ...shown,
        ...(serial && !hasTwin(device, all) && { serial }),
        member: own?.member.uuid ?? null,
        problem,
      });
    }
    return listed;
  }

  /** @throws Error if the instance would not get these devices now. Those that it has count as free. */
  check(instance: string, wanted: readonly InstanceDevice[]): Promise<void> {
    return this.#turns.take(async () => {
      const free = await this.#examine();
      for (const device of wanted) free.splice(free.indexOf(this.#choose(free, device, instance)), 1);
    });
  }

  /** Whether the instance's last start here found no device, so that it has no guest. */
  wasRefused({ uuid, owner }: Instance): boolean {
    return this.#refused.get(uuid) === owner.epoch;
  }

  /**
   * Call it before every start. A start that would be refused again then fails before it has touched the
   * disks, so that it does not interrupt their resync.
   */
  async checkAgain(instance: Instance): Promise<void> {
    if (this.wasRefused(instance)) await this.check(instance.uuid, instance.devices ?? []);
    this.#refused.delete(instance.uuid);
  }

  /**
   * Reserves and resets devices for the instance, and runs the start of its guest with them.
   * @param start Gets null if the guest exists already. It must then not create another one.
   */
  async lend<T>(
    instance: Instance,
    start: (devices: readonly PassedDevice[] | null) => Promise<T>,
  ): Promise<T> {
    const taken: string[] = [];
    try {
      return await start(await this.#turns.take(() => this.#take(instance, taken)));
    } finally {
      // This waits for a turn, so that no examination sees neither the reservation nor the guest.
      void this.#turns.take(async () => {
        for (const member of taken) this.#starting.delete(member);
      });
      this.#task.wake();
    }
  }

  #members(): readonly OwnMember[] {
    return ownMembers(this.#deps.state, this.#deps.node_uuid);
  }

  async #holders(): Promise<readonly Holder[]> {
    const found: Holder[] = [];
    for (const hypervisor of this.#deps.hypervisors.values())
      for (const guest of await hypervisor.list())
        for (const passed of guest.devices ?? []) found.push({ hypervisor, guest, passed });
    return found;
  }

  /** Why a device that no guest of Skein has cannot be given to one, or null. */
  async #whyUnfit(device: HostDevice): Promise<string | null> {
    const { driver, state, node_uuid, keeper_fences_devices } = this.#deps;
    if (device.problem !== undefined) return device.problem;
    if (!keeper_fences_devices) return old_keeper;
    if (!device.is_bound)
      return await driver
        .whyNeeded(device, { ...hostStorage(state, node_uuid), usb_devices: this.#places })
        .catch((error: Error) => `the host cannot tell whether it needs it: ${error.message.slice(0, 300)}`);
    return (await driver.isBusy(device)) ? 'another process has it open; stop that process' : null;
  }

  /** Finds the device and the guest of each member, or of the one with this UUID. It changes nothing. */
  async #examine(only?: string): Promise<Examined[]> {
    const { driver, state } = this.#deps;
    const members = this.#members();
    const holders = await this.#holders();
    const found = findMembers(members, await driver.list(members.map(({ address }) => address)));
    this.#places = [...found.values()].flatMap((match) => (typeof match === 'string' ? [] : match.address));
    const examined: Examined[] = [];
    for (const member of members.filter(({ uuid }) => uuid === (only ?? uuid))) {
      const match = found.get(member.uuid)!;
      const device = typeof match === 'string' ? undefined : match;
      // A guest keeps a device that has left its pool and was added again as another member.
      const holder = holders.find(
        ({ passed }) => passed.member === member.uuid || passed.file === device?.file,
      );
      const withdrawn = this.#withdrawing.get(member.uuid) ?? whyWithdrawn(state, member);
      let problem = typeof match === 'string' ? match : withdrawn;
      if (device && problem === null && !holder && !this.#starting.has(member.uuid))
        problem = await this.#whyUnfit(device);
      examined.push({ member, device, holder, problem });
    }
    return examined;
  }

  /** @param instance The UUID of an instance whose own devices count as free. */
  #choose(examined: readonly Examined[], wanted: InstanceDevice, instance = ''): Examined {
    const candidates = examined.filter(
      ({ member }) => member.pool.name === wanted.pool && member.uuid === (wanted.member ?? member.uuid),
    );
    const isFree = ({ member, holder }: Examined): boolean =>
      (holder?.guest.uuid ?? this.#starting.get(member.uuid) ?? instance) === instance;
    const chosen = candidates.find((one) => one.problem === null && isFree(one));
    if (chosen !== undefined) return chosen;
    const reasons = candidates.map(
      ({ member, problem }) => `${member.address}: ${problem ?? 'another guest has it'}`,
    );
    const none = wanted.member ? 'the instance is tied to a device of another node' : 'this node has no more';
    throw new Error(`no device of pool ${wanted.pool} is free (${reasons.slice(0, 3).join('; ') || none})`);
  }

  async #take(instance: Instance, taken: string[]): Promise<readonly PassedDevice[] | null> {
    const { uuid, hypervisor, owner, devices = [] } = instance;
    // A start that is repeated, or that resumes a paused guest, must not reset that guest's devices.
    const guests = (await this.#deps.hypervisors.get(hypervisor)?.list()) ?? [];
    if (guests.some((guest) => guest.uuid === uuid && guest.epoch === owner.epoch)) return null;
    for (const other of this.#refused.keys())
      if (this.#deps.state.get('instances', other) === undefined) this.#refused.delete(other);
    this.#refused.set(uuid, owner.epoch);
    const free = await this.#examine();
    const passed: PassedDevice[] = [];
    while (passed.length < devices.length) {
      const wanted = devices[passed.length]!;
      const chosen = this.#choose(free, wanted);
      const { member, device } = chosen;
      this.#clean.delete(member.uuid);
      await this.#makeReady(chosen);
      if (chosen.problem !== null) continue;
      free.splice(free.indexOf(chosen), 1);
      this.#clean.delete(member.uuid);
      this.#starting.set(member.uuid, uuid);
      taken.push(member.uuid);
      const functions = device!.functions.map(({ address }) => address);
      passed.push({ ...wanted, member: member.uuid, functions, file: device!.file });
    }
    this.#refused.delete(uuid);
    return passed;
  }

  /**
   * Binds and resets a free device. If that is not possible, the device gets a `problem`.
   * @returns False if `mayBind` has refused, so that nothing is known about the device.
   */
  async #makeReady(one: Examined, mayBind = (): boolean => true): Promise<boolean> {
    const { driver, env } = this.#deps;
    const { member } = one;
    const device = one.device!;
    // The host may have begun to use the device while others were bound and reset.
    if (!device.is_bound) one.problem = await this.#whyUnfit(device);
    if (!device.is_bound && !mayBind()) return false;
    if (one.problem !== null) return true;
    let step = 'it could not be taken from the host';
    try {
      this.#bound.set(member.uuid, member);
      if (!device.is_bound) await driver.bind(device);
      step = 'its reset has failed';
      if (!this.#clean.has(member.uuid)) await driver.reset(device);
      this.#clean.add(member.uuid);
    } catch (error) {
      one.problem = `${step} (${(error as Error).message.slice(0, 300)}); reboot the host, or add the device to its pool again`;
      env.log('warn', 'withdrawing a device', { address: member.address, reason: one.problem });
      this.#withdrawing.set(member.uuid, one.problem);
    }
    return true;
  }

  /** Resolves with why a guest has lost its device, or with null. */
  async #tendHeld({ device, holder }: Examined): Promise<string | null> {
    const { hypervisor, guest, passed } = holder!;
    if (passed.kind === 'pci')
      return (await this.#deps.driver.answers(device!)) ? null : 'it no longer answers on the PCI bus';
    if (passed.file === device!.file && !passed.is_attaching) return null;
    const problem = passed.file === device!.file ? null : await this.#whyUnfit(device!);
    if (problem === null) await hypervisor.reattachUsb?.(guest.name, { ...passed, file: device!.file });
    return problem;
  }

  #isFree({ member, holder, problem }: Examined): boolean {
    return problem === null && holder === undefined && !this.#starting.has(member.uuid);
  }

  async #tendMember(one: Examined, report: Record<string, string | null>): Promise<void> {
    const { member, holder } = one;
    if (one.problem === null && holder) {
      this.#bound.set(member.uuid, member);
      one.problem = await this.#tendHeld(one).catch((error: Error) => error.message.slice(0, 300));
    } else if (this.#isFree(one)) {
      // An outdated configuration must not take a device from the host.
      if (!(await this.#makeReady(one, this.#deps.isCurrent))) return;
    }
    report[member.uuid] = one.problem;
  }

  async #tend(): Promise<void> {
    const { isCurrent, changed } = this.#deps;
    const report: Record<string, string | null> = {};
    const unready: string[] = [];
    try {
      await this.#turns.take(async () => {
        for (const one of await this.#examine()) {
          const is_ready = one.device?.is_bound && this.#clean.has(one.member.uuid);
          if (this.#isFree(one) && !is_ready) unready.push(one.member.uuid);
          else await this.#tendMember(one, report);
        }
      });
      // Binding and resetting a device can take many seconds, so starts may go between two devices.
      for (const uuid of unready)
        await this.#turns.take(async () => {
          for (const one of await this.#examine(uuid)) await this.#tendMember(one, report);
        });
    } finally {
      const is_news = !sameData(report, this.#report);
      this.#report = report;
      if (is_news) changed();
    }
    if (!isCurrent()) return;
    await this.#turns.take(() => this.#giveBack());
    await this.#recordWithdrawals();
  }

  async #recordWithdrawals(): Promise<void> {
    const { env, boot, propose } = this.#deps;
    for (const [member, reason] of this.#withdrawing) {
      const name = this.#members().find(({ uuid }) => uuid === member)?.pool.name;
      if (name) await propose({ type: 'device-withdraw', time: env.wall_s(), name, member, boot, reason });
      this.#withdrawing.delete(member);
    }
  }

  async #giveBack(): Promise<void> {
    const { driver, isCurrent } = this.#deps;
    const members = this.#members();
    const former = [...this.#bound.values()].filter(({ uuid }) => !members.some((one) => one.uuid === uuid));
    if (former.length === 0) return;
    const all = [...members, ...former];
    const found = findMembers(all, await driver.list(all.map(({ address }) => address)));
    const holders = await this.#holders();
    for (const { uuid } of former) {
      const device = found.get(uuid)!;
      const is_held = this.#starting.has(uuid) || holders.some(({ passed }) => passed.member === uuid);
      // Unbinding a device would block until its guest ends.
      if (is_held || (typeof device !== 'string' && (await driver.isBusy(device)))) continue;
      if (!isCurrent()) return;
      this.#bound.delete(uuid);
      this.#clean.delete(uuid);
      if (typeof device !== 'string') await driver.release(device);
    }
  }
}
