/**
 * The PCI and USB devices of simulated hosts, and their driver. Every host has the same set. A device belongs
 * to a guest from the start of its process until the kernel has closed the device, and works all that time,
 * also while the guest is paused or frozen. Nothing here draws random numbers.
 */

import { kindOf } from '../../../src/config/devices/addresses.ts';
import type { DeviceDriver, HostDevice, PassedDevice } from '../../../src/drivers/devices/types.ts';
import { DriverError } from '../../../src/drivers/types.ts';
import type { DeviceOracle } from '../oracles/devices.ts';
import type { VirtualTime } from '../virtual-time.ts';
import type { Kernel, SimGuest } from './kernel.ts';
import type { SimProcess } from './sim-process.ts';

/** A `silent` device is still listed, but does not answer on its bus. Only `vanishes` affects USB devices. */
export const device_faults = ['reset-fails', 'vanishes', 'silent'] as const;
export type DeviceFault = (typeof device_faults)[number];

export const gpus = ['0000:41:00.0', '0000:42:00.0'] as const;
export const nvme = '0000:51:00.0';
export const dongle = 'usb-1-2';
export const spare_card = '0000:61:00.0';
/** The host needs this device itself. */
export const uplink = '0000:01:00.0';

const ids: ReadonlyMap<string, string> = new Map([
  [uplink, '8086:1572'],
  ...gpus.map((address) => [address, '10de:27b8'] as const),
  [nvme, '144d:a80a'],
  [spare_card, '15b3:101e'],
  [dongle, '0529:0001'],
]);

const call_ms = 3;
const bind_ms = 200;
const reset_ms = 1_100;

/** A device in one boot of its host. */
interface Slot {
  is_bound: boolean;
  /** How often it has come back. A USB device gets another file each time. */
  returns: number;
  has_failed_reset: boolean;
  /** The kernel cannot find a removed PCI device again until its guest has ended. */
  is_orphaned: boolean;
  holder: SimGuest | null;
}

const isPci = (address: string): boolean => kindOf(address) === 'pci';
const fileOf = (address: string, { returns }: Slot): string =>
  isPci(address) ? `/dev/vfio/${address}` : `/dev/bus/usb/${address}/${returns}`;

export class SimDevices {
  readonly #time: VirtualTime;
  readonly #oracle: DeviceOracle;
  /** The devices of the hosts that have power, by host and address. */
  readonly #slots = new Map<string, ReadonlyMap<string, Slot>>();
  /** By `HOST ADDRESS`. Faults outlast a reboot. */
  readonly #faults = new Map<string, DeviceFault>();
  /** For how long each host's kernel keeps the PCI devices of a guest after the end of its process. */
  readonly release_ms = new Map<string, number>();
  readonly #release_at_ms = new WeakMap<SimGuest, number>();

  constructor(time: VirtualTime, oracle: DeviceOracle) {
    this.#time = time;
    this.#oracle = oracle;
  }

  booted(host: string): void {
    const fresh = { is_bound: false, returns: 0, has_failed_reset: false, is_orphaned: false, holder: null };
    this.#slots.set(host, new Map([...ids.keys()].map((address) => [address, { ...fresh }])));
  }

  /** Null ends the fault. */
  setFault(host: string, address: string, fault: DeviceFault | null): void {
    const key = `${host} ${address}`;
    const slot = this.#slot(host, address);
    if (slot !== undefined && fault === 'vanishes' && this.#faults.get(key) !== fault) {
      slot.is_bound = false;
      slot.returns += 1;
      slot.is_orphaned = isPci(address) && slot.holder !== null;
    }
    if (fault === null) this.#faults.delete(key);
    else this.#faults.set(key, fault);
  }

  healAll(): void {
    this.#faults.clear();
    this.release_ms.clear();
  }

  /** Whether the device is present and answers. */
  works(host: string, address: string): boolean {
    return this.#isPresent(host, address) && !(isPci(address) && this.#fault(host, address) === 'silent');
  }

  hasFailedReset(host: string, address: string): boolean {
    return this.#slot(host, address)?.has_failed_reset === true;
  }

  holderOf(host: string, address: string): SimGuest | null {
    return this.#slot(host, address)?.holder ?? null;
  }

  /** Whether the guest was started with a device that it cannot use now. */
  hasLost(host: string, { guest }: SimGuest): boolean {
    return (guest.devices ?? []).some(
      ({ functions: [address], file }) =>
        !this.works(host, address!) || file !== fileOf(address!, this.#slot(host, address!)!),
    );
  }

  /** @throws DriverError if QEMU could not open one of the devices */
  needPresent(host: string, devices: readonly PassedDevice[]): void {
    for (const { functions, file } of devices) {
      const [address = ''] = functions;
      const slot = this.#slot(host, address);
      if (!slot || !this.works(host, address) || file !== fileOf(address, slot))
        throw new DriverError('failed', `cannot open device ${address}`);
      if (isPci(address) && !slot.is_bound) throw new DriverError('failed', `${address} is not bound`);
    }
  }

  /** Call it for every new process of a guest. */
  opened(host: string, guest: SimGuest): void {
    this.#oracle.started(host, guest);
    for (const address of guest.guest.devices?.flatMap(({ functions }) => functions) ?? []) {
      const slot = this.#slot(host, address)!;
      this.#oracle.given(host, address, guest, slot.holder);
      slot.holder = guest;
    }
  }

  /** Postpones `exit` until the kernel has closed the guest's devices. Returns false if it has done so. */
  delaysExit(host: string, guest: SimGuest, exit: () => void): boolean {
    if (!guest.guest.devices?.some(({ kind }) => kind === 'pci')) return false;
    const { now_ms } = this.#time;
    const at_ms = this.#release_at_ms.get(guest) ?? now_ms + (this.release_ms.get(host) ?? 0);
    this.#release_at_ms.set(guest, at_ms);
    if (at_ms > now_ms) this.#time.after(Math.ceil(at_ms - now_ms), exit);
    return at_ms > now_ms;
  }

  closed(host: string, guest: SimGuest): void {
    this.#oracle.ended(guest);
    for (const slot of this.#slots.get(host)?.values() ?? [])
      if (slot.holder === guest) Object.assign(slot, { holder: null, is_orphaned: false });
  }

  driverOf({ host }: Kernel, proc: SimProcess): DeviceDriver {
    /** The oracle looks at the beginning and at the end, because a guest may start in between. */
    const change = (verb: string, address: string, ms: number, act: (slot: Slot) => void): Promise<void> => {
      const judge = (): void =>
        this.#oracle.touched(host, address, verb, this.holderOf(host, address), address === uplink);
      judge();
      return proc.answer(ms, () => {
        judge();
        act(this.#slot(host, address)!);
      });
    };
    const needWorking = (address: string, slot: Slot, fails = false): void => {
      if (this.works(host, address) && !fails) return;
      slot.has_failed_reset = true;
      throw new DriverError('failed', 'it does not answer on its bus');
    };
    return {
      list: (addresses) =>
        proc.answer(call_ms, () =>
          [...ids.keys()]
            .filter(
              (one) => this.#isPresent(host, one) && (!isPci(one) || (addresses?.includes(one) ?? true)),
            )
            .map((address) => this.#describe(host, address)),
        ),
      whyNeeded: ({ address }) =>
        proc.answer(call_ms, () => (address === uplink ? 'the host uses it for its network' : null)),
      bind: ({ address }) =>
        change('binds', address, bind_ms, (slot) => {
          needWorking(address, slot);
          slot.is_bound = true;
        }),
      release: ({ address }) =>
        change('releases', address, bind_ms, (slot) => {
          slot.is_bound = false;
        }),
      // Any number of processes can open the file of a USB device.
      isBusy: ({ address }) =>
        proc.answer(call_ms, () => isPci(address) && this.holderOf(host, address) !== null),
      reset: ({ address }) =>
        change('resets', address, isPci(address) ? reset_ms : call_ms, (slot) => {
          if (isPci(address)) needWorking(address, slot, this.#fault(host, address) === 'reset-fails');
        }),
      answers: ({ address }) => proc.answer(call_ms, () => this.works(host, address)),
    };
  }

  #slot(host: string, address: string): Slot | undefined {
    return this.#slots.get(host)?.get(address);
  }

  #fault(host: string, address: string): DeviceFault | undefined {
    return this.#faults.get(`${host} ${address}`);
  }

  #isPresent(host: string, address: string): boolean {
    return this.#fault(host, address) !== 'vanishes' && this.#slot(host, address)?.is_orphaned === false;
  }

  #describe(host: string, address: string): HostDevice {
    const slot = this.#slot(host, address)!;
    const is_unique = address === nvme || address === dongle;
    return {
      address,
      functions: [{ address, id: ids.get(address)! }],
      ...(is_unique && { serial: `${host}-${address}` }),
      model: 'Simulated device',
      driver: slot.is_bound ? '' : 'host',
      is_bound: slot.is_bound,
      is_unique,
      file: fileOf(address, slot),
    };
  }
}
