/**
 * The random walk's model of what the cluster must contain. Only the placement of instances is taken from the
 * cluster.
 */
import type { Content } from './content.ts';
import type { ImageName } from './media.ts';

export interface Disk {
  content: Content;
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
  disks: Disk[];
  snapshots: Snapshot[];
}

export interface Backup {
  readonly target: string;
  /** The name that the instance had. */
  readonly name: string;
  readonly id: string;
  readonly owner: symbol;
  readonly contents: readonly Content[];
  /**
   * The UUIDs of new disks that were deferred to the next start, and so are not in the backup. A restore in
   * place does not touch them.
   */
  readonly spared: readonly string[];
  /** The UUIDs that the disks in the backup had. */
  readonly uuids: readonly string[];
}

export interface Export {
  readonly node: string;
  readonly name: string;
  readonly parts: readonly { readonly volume: string; readonly content: Content }[];
}

/** There are few, so that names are used again. */
const names = ['ant', 'bee', 'cat', 'dog'];

export const diskWith = (content: Content): Disk => ({ content, is_idle: false });

export const contentsOf = ({ disks }: Instance): readonly Content[] => disks.map(({ content }) => content);

export class Model {
  instances: Instance[] = [];
  /** Oldest first. */
  backups: Backup[] = [];
  exports: Export[] = [];
  /** The contents of the detached disks, by UUID. */
  readonly detached = new Map<string, Content>();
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

  add(name: string, contents: readonly Content[], owner = Symbol(name)): Instance {
    const disks = contents.map(diskWith);
    const instance = { name, former_names: [], owner, is_running: false, disks, snapshots: [] };
    this.instances.push(instance);
    return instance;
  }
}
