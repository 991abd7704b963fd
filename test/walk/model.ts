/**
 * The random walk's model of what the cluster must contain. Only the placement of instances is taken from the
 * cluster.
 */
import type { Content } from './content.ts';
import {
  copyOf,
  type DiskDevice,
  type Machine,
  newDevice,
  newMachine,
  type SavedMachine,
} from './machine.ts';
import type { ImageName } from './media.ts';

export interface Disk {
  content: Content;
  readonly device: DiskDevice;
  /**
   * True if the disk was added while the guest ran. The guest starts writing to it only after its next boot.
   */
  is_idle: boolean;
  /** The storage pool that it must be in. If it is absent, the next check takes it from the cluster. */
  pool?: string;
}

export interface Snapshot {
  readonly name: string;
  readonly parts: readonly { readonly disk: Disk; readonly volume: string; readonly content: Content }[];
}

export interface Instance {
  name: string;
  former_names: string[];
  /**
   * The identity that ties backups to this instance. It survives a rename, and a re-creation from a backup
   * under the same name.
   */
  readonly owner: symbol;
  is_running: boolean;
  /** Its guest was started on local disks and converted since, so it is not HA-managed. */
  was_converted_live?: boolean;
  readonly machine: Machine;
  /**
   * Is set from a change of the running guest's devices until it stops. Meanwhile the guest may lack a new
   * device, and still have a removed one. `removed` has the serial numbers of such disks.
   */
  live_change?: { readonly removed: (string | undefined)[] };
  disks: Disk[];
  snapshots: Snapshot[];
}

export interface Backup {
  readonly target: string;
  /** The name that the instance had. */
  readonly name: string;
  readonly id: string;
  readonly owner: symbol;
  /** The project that the instance was in, or ''. */
  readonly project: string;
  readonly contents: readonly Content[];
  /**
   * The UUIDs of new disks that were deferred to the next start, and so are not in the backup. A restore in
   * place does not touch them.
   */
  readonly spared: readonly string[];
  /** The UUIDs that the disks in the backup had. */
  readonly uuids: readonly string[];
  readonly saved: SavedMachine;
}

export interface Export {
  readonly node: string;
  readonly name: string;
  readonly parts: readonly { readonly volume: string; readonly content: Content }[];
  /** Undefined if a failed job may have replaced the export with one that has the same data. */
  saved: SavedMachine | undefined;
}

/** What a new instance takes over from a removed one. */
export interface Heritage {
  readonly owner?: symbol | undefined;
  readonly saved?: SavedMachine | undefined;
}

/** There are few, so that names are used again. */
const names = ['ant', 'bee', 'cat', 'dog'];

export const diskWith = (content: Content): Disk => ({ content, device: newDevice(), is_idle: false });

export const savedOf = ({ machine }: Instance, disks: readonly Pick<Disk, 'device'>[]): SavedMachine =>
  copyOf({ machine, devices: disks.map(({ device }) => device) });

/** Call it before a job that adds or removes a device. */
export function noteLiveChange(instance: Instance): void {
  if (instance.is_running) instance.live_change ??= { removed: [] };
}

export const contentsOf = ({ disks }: Instance): readonly Content[] => disks.map(({ content }) => content);

export class Model {
  instances: Instance[] = [];
  /** Oldest first. */
  backups: Backup[] = [];
  exports: Export[] = [];
  /** The detached disks, by UUID. */
  readonly detached = new Map<string, Pick<Disk, 'content' | 'device'>>();
  readonly images = new Set<ImageName>();
  /** The only rule of the only security group; null if there is no group. */
  firewall_rule: string | null = null;
  readonly #most_instances: number;

  constructor(most_instances: number) {
    this.#most_instances = most_instances;
  }

  get stopped(): readonly Instance[] {
    return this.instances.filter(({ is_running }) => !is_running);
  }

  get running(): readonly Instance[] {
    return this.instances.filter(({ is_running }) => is_running);
  }

  get unused_names(): readonly string[] {
    return names.filter((name) => this.named(name) === undefined);
  }

  /** The names that a new instance may get. The list is empty if the instance limit is reached. */
  get new_names(): readonly string[] {
    return this.instances.length < this.#most_instances ? this.unused_names : [];
  }

  named(name: string): Instance | undefined {
    return this.instances.find((instance) => instance.name === name);
  }

  /** Returns the instance that owns a backup, under its present name or a former one. */
  holderOf({ name, owner }: Backup): Instance | undefined {
    return this.instances.find(
      (each) => each.owner === owner && [each.name, ...each.former_names].includes(name),
    );
  }

  /**
   * Returns the machine that a restore or an import under `name` must bring back, or undefined if it must
   * make a new one. It is brought back under the same name, unless the original still exists.
   */
  replacedBy(name: string, copy: Backup | Export): SavedMachine | undefined {
    const is_beside = this.instances.some(({ machine }) => machine.origin === copy.saved?.machine.origin);
    return name === copy.name && !is_beside ? copy.saved : undefined;
  }

  add(name: string, contents: readonly Content[], { owner = Symbol(name), saved }: Heritage = {}): Instance {
    const { machine, devices } = saved ? copyOf(saved) : { machine: newMachine(), devices: [] };
    // A disk that was detached after the copy was made keeps its serial number, so its copy needs another.
    const present = [...this.instances.flatMap((each) => each.disks), ...this.detached.values()];
    const disks = contents.map((content, at) => {
      const device = devices[at] ?? newDevice();
      const is_taken = present.some((disk) => disk.device.origin === device.origin);
      return { ...diskWith(content), device: is_taken ? { ...newDevice(), slot: device.slot } : device };
    });
    const instance = { name, former_names: [], owner, machine, is_running: false, disks, snapshots: [] };
    this.instances.push(instance);
    return instance;
  }
}
