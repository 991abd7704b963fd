/**
 * Reports where the guests of this node see their devices, so that the records of their machines say what
 * is true. Only the host knows that after a hotplug, and for a guest that was started before its cluster had
 * such records.
 */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import { chipsetOf, diskBus, nicBus, withChipset } from '../../../config/hypervisors/kvm-buses.ts';
import { withObserved } from '../../../config/instances/machine/observed.ts';
import type { Machine, Observation } from '../../../config/instances/machine/schemas.ts';
import type { Instance } from '../../../config/model.ts';
import { sameData } from '../../../config/store/canonical.ts';
import type { DeviceAddresses, GuestSpec } from '../../../drivers/hypervisor/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import { imageDriver } from '../images/images.ts';
import { hasMedia, withDrives } from '../images/media.ts';
import { ordinalsIn } from '../images/network-config.ts';
import { guestSpec } from './guest-spec.ts';

export interface MachineReportDeps {
  readonly env: Pick<Env, 'log' | 'now_ms' | 'wall_s'>;
  readonly state: Pick<StateView, 'get' | 'find'>;
  readonly drivers: Drivers;
  readonly node_uuid: string;
  /** Returns whether this node's copy of the configuration is up to date. */
  isCurrent(): boolean;
  propose(command: Command): Promise<void>;
}

type Adopted = Pick<Observation, 'system_uuid' | 'cloud_init_id' | 'chipset'> & {
  /** By the UUIDs of the devices. */
  readonly ordinals: ReadonlyMap<string, number | undefined>;
};

const nothing_adopted: Adopted = { ordinals: new Map() };
const retry_interval_ms = 30_000;

/** Empty drives take the same addresses, and need no files. */
function withEmptyDrives(guest: GuestSpec): GuestSpec {
  const { iso, iso2, seed } = guest.media ?? {};
  return { ...guest, media: { ...(iso && { ejected: true }), ...((iso2 || seed) && { ejected2: true }) } };
}

export class MachineReports {
  readonly #deps: MachineReportDeps;
  /** The records that were compared with their guests. Any change gives an instance another object. */
  readonly #compared = new WeakSet<Machine>();
  readonly #changed = new Set<string>();
  #next_ms = 0;
  #is_busy = false;

  constructor(deps: MachineReportDeps) {
    this.#deps = deps;
  }

  /** Call it when a guest has been started or has got a device. */
  noteChange(uuid: string): void {
    if (this.#deps.state.get('instances', uuid)?.machine === undefined) return;
    this.#changed.add(uuid);
    this.wake();
  }

  /** Reports in the background what is new. Call it whenever the lease has been renewed. */
  wake(): void {
    const { env } = this.#deps;
    if (this.#is_busy || !this.#deps.isCurrent()) return;
    const may_retry = env.now_ms() >= this.#next_ms;
    const due = this.#own().filter(
      ({ uuid, machine }) => this.#changed.has(uuid) || (may_retry && !this.#compared.has(machine!)),
    );
    if (due.length === 0) return;
    this.#is_busy = true;
    void this.#reportEach(due).finally(() => {
      this.#is_busy = false;
    });
  }

  /** Reports on all running guests now. Resolves with the names of those for which that has failed. */
  reportRunning(): Promise<readonly string[]> {
    return this.#reportEach(this.#own().filter(({ admin_state }) => admin_state === 'up'));
  }

  #addressesOf({ hypervisor }: Instance): DeviceAddresses | undefined {
    return this.#deps.drivers.hypervisors.get(hypervisor)?.addresses;
  }

  #own(): readonly Instance[] {
    const { state, node_uuid } = this.#deps;
    return state
      .find('instances', `owner ${node_uuid}`)
      .filter((instance) => instance.machine && !instance.forthcoming && this.#addressesOf(instance));
  }

  async #reportEach(instances: readonly Instance[]): Promise<readonly string[]> {
    const { env } = this.#deps;
    const failed: string[] = [];
    for (const { uuid, name } of instances) {
      this.#changed.delete(uuid);
      await this.#report(uuid).catch((error: Error) => {
        failed.push(name);
        this.#next_ms = env.now_ms() + retry_interval_ms;
        const { machine } = this.#deps.state.get('instances', uuid) ?? {};
        if (machine) this.#compared.delete(machine);
        env.log('info', 'cannot record the machine of a guest yet', { instance: name, error: error.message });
      });
    }
    return failed;
  }

  async #report(uuid: string): Promise<void> {
    const { env, state, node_uuid } = this.#deps;
    const instance = state.get('instances', uuid);
    if (instance?.machine === undefined || instance.owner.node !== node_uuid) return;
    const { machine, owner } = instance;
    const seen = await this.#look(instance, machine);
    if (seen && !sameData(withObserved(machine, seen), machine))
      await this.#deps.propose({
        type: 'machine-observed',
        time: env.wall_s(),
        uuid,
        if_epoch: owner.epoch,
        seen,
      });
    this.#compared.add(machine);
  }

  async #look(instance: Instance, machine: Machine): Promise<Observation | null> {
    const { state, drivers } = this.#deps;
    const addresses = this.#addressesOf(instance)!;
    const paths = instance.disks.map(() => '');
    const planned = guestSpec(state, instance, {}, paths);
    const running = await drivers.hypervisors.get(instance.hypervisor)!.list();
    if (!running.some(({ uuid }) => uuid === instance.uuid)) {
      // A guest that should run is reported once it does.
      const has_gaps = [...machine.disks, ...machine.nics].some(({ address }) => address === undefined);
      if (instance.admin_state === 'up' || !(has_gaps || machine.is_derived)) return null;
      const guest = hasMedia(instance) ? withEmptyDrives(withDrives(instance, planned)) : planned;
      return { is_running: false, devices: await addresses.predict(guest).catch(noneIfInvalid) };
    }
    const found = await addresses.observe(instance.name);
    if (found === null) return null;
    const { guest, controllers } = found;
    const { ordinals, ...booted } = machine.is_derived ? await this.#bootedWith(guest) : nothing_adopted;
    // A bus for one start, or one that the next start gives up, must not displace the recorded addresses.
    const lasting =
      booted.chipset && !machine.is_chipset_named
        ? withChipset(planned.hvparams, booted.chipset)
        : planned.hvparams;
    const devices = found.devices.map(({ address, ...device }) => {
      const bus = device.serial === undefined ? nicBus(lasting) : diskBus(lasting);
      const ordinal = ordinals.get(device.uuid);
      return {
        ...device,
        ...(address && address.bus === bus && { address }),
        ...(ordinal !== undefined && { ordinal }),
      };
    });
    const stays = [chipsetOf, diskBus].every((of) => of(guest.hvparams) === of(lasting));
    return { is_running: true, ...booted, ...(controllers && stays && { controllers }), devices };
  }

  /**
   * Finds out what a running guest was given before its record existed. It was started by an older release,
   * at a lower level, or with a record that a downgrade has dropped.
   */
  async #bootedWith(guest: GuestSpec): Promise<Adopted> {
    const seed = guest.media?.seed && (await imageDriver(this.#deps.drivers).seedContents(guest.uuid));
    const names = ordinalsIn(seed?.files['network-config'] ?? '{}');
    const cloud_init_id: string | undefined = JSON.parse(seed?.files['meta-data'] ?? '{}')['instance-id'];
    // The guest has found its disks in the order of their slots.
    const disks = guest.disks.filter(({ role }) => !role).toSorted((a, b) => (a.slot ?? 0) - (b.slot ?? 0));
    const is_placed = disks.every(({ place }) => place);
    const chipset = chipsetOf(guest.hvparams);
    return {
      ...(guest.system_uuid && { system_uuid: guest.system_uuid }),
      ...(cloud_init_id && { cloud_init_id }),
      ...(chipset && { chipset }),
      ordinals: new Map([
        ...disks.map(({ uuid, place }, rank) => [uuid, is_placed ? place!.ordinal : rank] as const),
        ...guest.nics.map(({ uuid, mac, place }) => [uuid, names.get(mac) ?? place?.ordinal] as const),
      ]),
    };
  }
}

/** A guest that could not start has no addresses, and trying again would not help. */
function noneIfInvalid(error: unknown): [] {
  if (error instanceof DriverError && error.code !== 'timeout') return [];
  throw error;
}
