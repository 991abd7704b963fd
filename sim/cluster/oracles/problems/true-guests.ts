/**
 * Tells from the simulated processes and disks which guests work, and which would survive the loss of their
 * host. The configuration only says what the administrator wants, and where the replicas are meant to be.
 */
import type { StateView } from '../../../../src/config/api.ts';
import { isToBeGuarded, suspend_tag } from '../../../../src/config/ha/protected.ts';
import { cluster_key, meta_key } from '../../../../src/config/keys.ts';
import type { Disk, Instance } from '../../../../src/config/model.ts';
import type { SimCluster } from '../../cluster.ts';
import type { SimGuest } from '../../host/kernel.ts';
import type { SimHost } from '../../host/sim-host.ts';
import { hasDevicesFor } from '../device-supply.ts';

export interface Running {
  readonly host: SimHost;
  readonly qemu: SimGuest;
  /** Whether its writes are acknowledged. */
  readonly works: boolean;
}

/** Why a guest would stay down after the loss of its host. */
export type Exposure = 'not-managed' | 'no-secondary' | 'no-target' | 'disarmed' | 'no-quorum';

/** The leader's view at one moment. */
export interface Moment {
  readonly state: StateView;
  readonly wall_s: number;
  /** The Raft member IDs of the voters. */
  readonly voters: readonly number[];
}

export const disksOf = (state: StateView, { disks }: Instance): readonly Disk[] =>
  disks.flatMap((uuid) => state.get('disks', uuid) ?? []);

export class TrueGuests {
  readonly #cluster: SimCluster;
  /** The last acknowledged write of each process to a mirrored disk, at the previous look. */
  readonly #written = new WeakMap<SimGuest, number>();
  #running = new Map<string, Running>();
  #hosts = new Map<string, SimHost>();

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Notes which guests work now. The other methods answer for the last call. */
  look(): void {
    this.#running = new Map();
    this.#hosts = new Map(this.#cluster.hosts.map((host) => [host.name, host]));
    for (const host of this.#cluster.hosts)
      for (const qemu of host.kernel?.guests.values() ?? []) {
        if (!qemu.running) continue;
        // A new process does not work yet, so that no restart goes unnoticed between two looks.
        const is_known = this.#written.has(qemu);
        const works = this.#writes(host, qemu) && is_known;
        this.#running.set(qemu.guest.uuid, { host, qemu, works });
      }
  }

  /** A guest writes to its mirrored disks several times a second. */
  #writes(host: SimHost, qemu: SimGuest): boolean {
    const { data, ceph_paths, stalled_storage } = this.#cluster;
    const { disks } = qemu.guest;
    const mirrored = disks.find(({ mirror }) => mirror !== undefined);
    const before = this.#written.get(qemu);
    this.#written.set(qemu, mirrored ? data.historyOf(mirrored.uuid).acknowledged : 0);
    if (stalled_storage.hangs(qemu)) return false;
    if (disks.some(({ path }) => path.startsWith('rbd:'))) return ceph_paths.works(host.name);
    return mirrored ? this.#written.get(qemu) !== before : !this.#cluster.stalls(qemu);
  }

  /** Returns the process of the guest, if its CPUs run. */
  running({ uuid }: Instance): Running | undefined {
    return this.#running.get(uuid);
  }

  hostNamed(name: string | undefined): SimHost | undefined {
    return this.#hosts.get(name ?? '');
  }

  /** Whether the host's volume of the disk has every acknowledged write. */
  isCurrent({ name }: SimHost, { uuid }: Disk): boolean {
    const { data } = this.#cluster;
    const volume = data.find(name, uuid);
    return volume !== undefined && data.contentOf(volume).write >= data.historyOf(uuid).acknowledged;
  }

  /**
   * Returns why a running guest that is configured to fail over would not. It is empty if no reason is
   * certain, so a lack of memory and faults that only a start reveals do not count.
   */
  exposures(moment: Moment, instance: Instance, { host, qemu }: Running): readonly Exposure[] {
    const { state, voters } = moment;
    if (!isMeantToFailOver(moment, instance)) return [];
    const others = state.list('nodes').flatMap((node) => {
      const other = this.hostNamed(node.name);
      return other && other !== host && this.#outlasts(other, host) ? [{ node, other }] : [];
    });
    const mirrored = disksOf(state, instance).filter(({ mirror }) => mirror !== undefined);
    const holders = others.filter(
      ({ node, other }) =>
        !node.offline &&
        mirrored.every((disk) => disk.mirror!.in_sync.includes(node.uuid) && this.isCurrent(other, disk)),
    );
    const has_target = holders.some(
      ({ node, other }) =>
        (instance.nics.length === 0 || this.#cluster.partial.isConnected(other.name)) &&
        hasDevicesFor(this.#cluster, state, node, instance),
    );
    const votes = others.filter(({ node }) => voters.includes(node.member)).length;
    const lacks_replica = mirrored.length > 0 && holders.length === 0;
    const found: Readonly<Record<Exposure, boolean>> = {
      'not-managed': !qemu.spec.protected,
      'no-secondary': lacks_replica,
      'no-target': !lacks_replica && !has_target,
      disarmed: Boolean(state.get('meta', meta_key)?.disarmed),
      'no-quorum': voters.length > 1 && 2 * votes <= voters.length,
    };
    return (Object.keys(found) as Exposure[]).filter((exposure) => found[exposure]);
  }

  /** Whether the host's agent runs, and would still reach another host after the loss of `lost`. */
  #outlasts(host: SimHost, lost: SimHost): boolean {
    const { hosts, links } = this.#cluster;
    if (host.member === null || host.agent_frozen) return false;
    return hosts.some((peer) => peer !== host && peer !== lost && links.works(host.peer_id, peer.peer_id));
  }
}

/** A suspension for the whole cluster is temporary, so it does not change what is meant. */
function isMeantToFailOver({ state, wall_s }: Moment, instance: Instance): boolean {
  const cluster = state.get('cluster', cluster_key)!;
  const node = state.get('nodes', instance.owner.node) ?? null;
  return isToBeGuarded(
    { ha: cluster.ha, tags: cluster.tags.filter((tag) => !tag.startsWith(suspend_tag)) },
    instance,
    disksOf(state, instance),
    state.get('groups', node?.group ?? '') ?? null,
    state.list('nodes'),
    wall_s,
    node,
  );
}
