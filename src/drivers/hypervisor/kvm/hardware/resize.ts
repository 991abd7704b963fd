/**
 * Changes the vCPUs and memory of a running guest. Only QEMU reliably knows what a guest has, because the
 * agent can die in the middle of a change, and a guest can eject a vCPU or a memory module at any time. The
 * record is therefore updated from QEMU before and after each change, and before a migration. A change names
 * the desired total, so repeating it has no effect.
 */

import { isDeepStrictEqual } from 'node:util';
import { bytes_per_mib } from '../../../../text/quantities.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec, MayAdd, MemoryModule, Resize, Resized } from '../../types.ts';
import { type GuestFiles, type GuestRecord, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms, pause } from '../guest-monitor.ts';
import type { GuestProcesses } from '../guest-processes.ts';
import type { QmpClient } from '../qmp.ts';
import { allocationMs } from '../resources/exclusive-memory.ts';
import {
  backendId,
  bootMemoryMib,
  freeModuleSlot,
  memoryProblem,
  module_step_mib,
  moduleId,
  moduleParts,
  mostMemoryMib,
  mostVcpus,
  vcpuProblem,
} from './guest-size.ts';
import { done } from './hotplug.ts';

const poll_ms = 100;
/** With `mem_path`, QEMU touches every page of a module before it answers. */
const allocate_timeout_ms = 60_000;
/** Listing the guests must not wait long for a QEMU that hangs. */
const follow_timeout_ms = 1_000;

interface CpuSocket {
  readonly type: string;
  readonly props: Readonly<Record<string, number>>;
  /** The path of the vCPU in this socket, or undefined if the socket is empty. */
  readonly 'qom-path'?: string;
}

const topology = ['socket-id', 'die-id', 'cluster-id', 'module-id', 'core-id', 'thread-id'];

/** Returns the guest's vCPU sockets, in the order in which `-smp` fills them. */
async function cpuSockets(client: QmpClient): Promise<readonly CpuSocket[]> {
  const all = (await client.execute('query-hotpluggable-cpus', undefined, command_timeout_ms)) as CpuSocket[];
  const compare = (a: CpuSocket, b: CpuSocket): number =>
    topology.map((level) => (a.props[level] ?? 0) - (b.props[level] ?? 0)).find(Boolean) ?? 0;
  return all.sort(compare);
}

/** Gives the guest at least `least` vCPUs, and closes any gap among them. Resolves with their number. */
async function fillSockets(client: QmpClient, least: number): Promise<number> {
  const sockets = await cpuSockets(client);
  const count = Math.max(least, sockets.findLastIndex((socket) => socket['qom-path'] !== undefined) + 1);
  for (const { type, props, 'qom-path': path } of sockets.slice(0, count))
    if (path === undefined)
      await client.execute('device_add', { driver: type, ...props }, command_timeout_ms);
  return count;
}

async function pluggedModules(client: QmpClient): Promise<readonly MemoryModule[]> {
  const all = (await client.execute('query-memory-devices', undefined, command_timeout_ms)) as {
    readonly data: {
      readonly id?: string;
      readonly slot: number;
      readonly size: number;
      readonly addr: number;
    };
  }[];
  return all
    .filter(({ data }) => data.id === moduleId(data.slot))
    .map(({ data }) => ({ slot: data.slot, size_mib: data.size / bytes_per_mib, address: data.addr }));
}

/**
 * Returns the guest with the memory modules that QEMU really has. It also frees the host memory of any module
 * that is no longer plugged in.
 */
async function withModules(client: QmpClient, guest: GuestSpec): Promise<GuestSpec> {
  const modules = await pluggedModules(client);
  const objects = await client.execute('qom-list', { path: '/objects' }, command_timeout_ms);
  for (const { name } of objects as { readonly name: string }[]) {
    const slot = Number(/\d+$/.exec(name)?.[0]);
    if (name === backendId(slot) && !modules.some((module) => module.slot === slot))
      await client.execute('object-del', { id: name }, command_timeout_ms);
  }
  const memory_mib = modules.reduce((sum, { size_mib }) => sum + size_mib, bootMemoryMib(guest));
  return { ...guest, memory_mib, memory_modules: modules };
}

/**
 * Updates the record with the vCPUs and memory that QEMU really has, and returns it. The caller must hold the
 * guest's lock (its "turn").
 */
export async function settleSize(client: QmpClient, files: GuestFiles): Promise<GuestRecord> {
  const before = await needGuestRecord(files);
  let { guest } = before;
  if (mostVcpus(guest) > 0) guest = { ...guest, vcpus: await fillSockets(client, 1) };
  if (mostMemoryMib(guest) > 0) guest = await withModules(client, guest);
  const { resizing, ...rest } = before;
  const is_pending = resizing?.releasing !== undefined && resizing.releasing < guest.vcpus;
  const record = { ...rest, guest, ...(is_pending && { resizing }) };
  if (!isDeepStrictEqual(record, before)) await writeGuestRecord(files, record);
  return record;
}

/**
 * Runs a change while `resizing` is set in the record. If this agent dies, that mark tells the next agent to
 * ask QEMU for the real size.
 */
async function change(
  client: QmpClient,
  files: GuestFiles,
  record: GuestRecord,
  act: () => Promise<unknown>,
): Promise<GuestSpec> {
  await writeGuestRecord(files, { resizing: {}, ...record });
  try {
    await act();
  } catch (error) {
    await settleSize(client, files);
    throw error;
  }
  return (await settleSize(client, files)).guest;
}

/**
 * Asks the guest to release the vCPU with this index. Returns false if that is impossible, because the guest
 * has not initialized ACPI's interface for CPU hotplug.
 */
async function askForVcpu(client: QmpClient, files: GuestFiles, index: number): Promise<boolean> {
  const record = await needGuestRecord(files);
  const id = (await cpuSockets(client))[index]?.['qom-path'];
  if (id === undefined) return true;
  await writeGuestRecord(files, { ...record, resizing: { releasing: index } });
  const asked = await done(client.execute('device_del', { id }, command_timeout_ms), /not supported device/);
  if (!asked) await writeGuestRecord(files, record);
  return asked;
}

export class KvmResize implements Resize {
  readonly #guests: GuestProcesses;
  readonly #unplug_timeout_ms: number;

  constructor(guests: GuestProcesses, unplug_timeout_ms: number) {
    this.#guests = guests;
    this.#unplug_timeout_ms = unplug_timeout_ms;
  }

  async vcpus(name: string, vcpus: number, mayAdd: MayAdd, signal: AbortSignal): Promise<Resized> {
    const grown = await this.#guests.monitor(name, async (client, files): Promise<Resized> => {
      const record = await settleSize(client, files);
      const now = record.guest.vcpus;
      if (vcpus === now) return { now };
      const problem =
        vcpuProblem(record.guest, record.accel, vcpus) ?? (vcpus > now ? await mayAdd(vcpus - now) : null);
      if (problem !== null) return { now, problem };
      return { now: (await change(client, files, record, () => fillSockets(client, vcpus))).vcpus };
    });
    if (grown.problem !== undefined) return grown;
    // Remove the vCPUs one at a time, starting with the last, so that no gap is left if the guest refuses to
    // release one.
    for (let now = grown.now; now > vcpus; now--) {
      const problem = await this.#release(name, now - 1, signal);
      if (problem !== null) return { now, problem };
    }
    return { now: vcpus };
  }

  /**
   * Removes the guest's last vCPU. Resolves with null once it is gone, or with the reason why the guest still
   * has it.
   * @param index The index of that vCPU.
   */
  async #release(name: string, index: number, signal: AbortSignal): Promise<string | null> {
    const deadline_ms = steadyMs() + this.#unplug_timeout_ms;
    if (!(await this.#guests.monitor(name, (client, files) => askForVcpu(client, files, index))))
      return 'its operating system has not enabled the removal of vCPUs';
    while ((await this.#guests.monitor(name, settleSize)).guest.vcpus > index) {
      if (signal.aborted) throw new DriverError('failed', `removing vCPUs from ${name} was canceled`);
      if (steadyMs() > deadline_ms)
        return `it did not release a vCPU within ${this.#unplug_timeout_ms / 1000} s`;
      await pause(poll_ms);
    }
    return null;
  }

  memory(name: string, memory_mib: number, mayAdd: MayAdd): Promise<Resized> {
    return this.#guests.monitor(name, async (client, files) => {
      const record = await settleSize(client, files);
      let { guest } = record;
      if (memory_mib === guest.memory_mib) return { now: memory_mib };
      const size_mib = Math.floor((memory_mib - guest.memory_mib) / module_step_mib) * module_step_mib;
      const problem = memoryProblem(guest, memory_mib) ?? (await mayAdd(size_mib));
      if (problem !== null) return { now: guest.memory_mib, problem };
      const { backend, device } = moduleParts(guest, { slot: freeModuleSlot(guest)!, size_mib });
      guest = await change(client, files, record, async () => {
        await client.execute(
          'object-add',
          backend,
          allocate_timeout_ms + allocationMs({ ...guest, memory_mib: size_mib }),
        );
        await client.execute('device_add', device, command_timeout_ms);
      });
      const rest = guest.memory_mib === memory_mib ? null : memoryProblem(guest, memory_mib);
      return { now: guest.memory_mib, ...(rest !== null && { problem: rest }) };
    });
  }

  /**
   * Updates the record after a resize that an earlier agent did not finish, or after the guest released a
   * vCPU late.
   */
  async follow(name: string, known: GuestRecord | null): Promise<void> {
    if (known?.resizing === undefined || this.#guests.turns.busy(name)) return;
    await this.#guests.monitor(name, settleSize, follow_timeout_ms);
  }
}
